using Pinyon.Messages;
using Pinyon.Ordering;
using Pinyon.Requests;

namespace Pinyon.Simulation.Tests;

/// <summary>Reads what a healthy cluster has cached, without loading anything.</summary>
internal static class CachedEntries
{
    /// <summary>Reads the keys in one batch, and returns each key with its entry.</summary>
    /// <exception cref="RuleException">A read failed.</exception>
    public static async Task<(CacheKey Key, CacheEntry? Entry)[]> ReadAsync(CacheGroup group, CacheKey[] keys)
    {
        var batch = new OrderedBatch(group.Router, keys.Length);
        foreach (CacheKey key in keys) batch.Add(PeerOperation.Get, ItemMapper.ToItem(key));
        await batch.RunAsync(CancellationToken.None);
        return [.. keys.Select((key, i) => (key, ToEntry(batch[i])))];
    }

    private static CacheEntry? ToEntry(in ItemOutcome outcome) => FailureMapper.GetReadError(outcome) is { } error
        ? throw new RuleException("A read failed in a healthy cluster.", error)
        : ItemMapper.ToEntry(outcome.Result);
}
