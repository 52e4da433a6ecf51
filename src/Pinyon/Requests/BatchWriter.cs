using System.Runtime.InteropServices;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Requests;

/// <summary>Stores batches of values for callers on this node, and writes each key of a batch only once.</summary>
internal sealed class BatchWriter(RequestRouter router)
{
    /// <summary>Stores the items' values, and returns one result for each item.</summary>
    public async ValueTask<IReadOnlyList<BatchSetResult>> WriteAsync(
        PeerItem[] items, CancellationToken cancellationToken)
    {
        // 1. Select one item for each key: its last unconditional item, or else its first item. Two values for one key
        //    could travel on different connections and be applied in the wrong order.
        var positionByKey = new Dictionary<CacheKey, int>(items.Length);
        var selectedIndexes = new List<int>(items.Length);
        for (int i = 0; i < items.Length; i++)
        {
            ref int position =
                ref CollectionsMarshal.GetValueRefOrAddDefault(positionByKey, items[i].Key, out bool isRepeated);
            if (!isRepeated)
            {
                position = selectedIndexes.Count;
                selectedIndexes.Add(i);
            }
            else if (items[i].When is Condition.Always)
            {
                selectedIndexes[position] = i;
            }
        }

        // 2. Send the selected items to their owners.
        PeerItem[] selected =
            selectedIndexes.Count == items.Length ? items : [.. selectedIndexes.Select(i => items[i])];
        ItemOutcome[] outcomes = await router.ExecuteAsync(PeerOperation.Set, selected, cancellationToken);

        // 3. Give every item the outcome of its key. A conditional item that was not selected counts as failed.
        var results = new BatchSetResult[items.Length];
        for (int i = 0; i < results.Length; i++)
        {
            int position = positionByKey[items[i].Key];
            ItemOutcome outcome = outcomes[position];
            bool isSkipped = selectedIndexes[position] != i && items[i].When is not Condition.Always;
            bool isConditionFailed = isSkipped || outcome.Result.Status is PeerStatus.ConditionFailed;
            results[i] = outcome.Error is null
                ? new(items[i].Key, null) { IsConditionFailed = isConditionFailed, Version = outcome.Result.Version }
                : new(items[i].Key, outcome.Error);
        }

        return results;
    }
}
