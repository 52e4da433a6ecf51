using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>Records a group's requests in the request log and in the workload analysis.</summary>
internal sealed class RequestRecorder(LocalGroup group, NodeContext node)
{
    /// <summary>Records a finished request that has waited for a member or a loader.</summary>
    public void RecordWait(PeerOperation operation, in Deadline deadline, in CacheKey firstKey, int itemCount)
    {
        // A request for a load lease waits for another caller's load on purpose.
        if (!operation.IsLoadLeaseOperation()) group.Analyzer.RecordRequest(deadline);

        // Members audit the hits that they serve, but servers do not have the loaders of their clients.
        bool isAudited = node.IsClient && operation is PeerOperation.Load;
        if (isAudited) group.Analyzer.HitSampled?.Invoke(firstKey.Bytes.Span, itemCount);
    }

    /// <summary>Logs the member to which each item of a batch is sent.</summary>
    public void LogTarget(RoutedRequest call, TargetBatch batch)
    {
        if (call.Operation.Has(OperationTraits.NotLogged)) return;
        Member member = batch.Target.Link?.Member ?? batch.Target.UnknownMember ?? call.View.Self;
        foreach (int index in batch.Indexes)
        {
            CacheKey key = call.Items[index].Key;
            node.RequestLog.LogTarget(call.Operation, group.Name, key.Bytes.Span, key.Slot, call.View, member);
        }
    }
}

/// <summary>
/// Functions that map the outcome of a request to the value of the <c>result</c> tag in metrics and traces.
/// </summary>
internal static class ResultTags
{
    public static Func<CacheEntry?, string> ForEntry { get; } =
        static entry => SnakeCase<PeerStatus>.Of(entry is null ? PeerStatus.NotFound : PeerStatus.Found);

    public static Func<bool, string> ForPresence { get; } =
        static isFound => SnakeCase<PeerStatus>.Of(isFound ? PeerStatus.Found : PeerStatus.NotFound);

    public static Func<PeerResult, string> ForSingle { get; } =
        static result => SnakeCase<PeerStatus>.Of(result.Status);

    /// <summary>Maps the outcomes of a batch to a result tag: the first failure, or "done" if no item failed.</summary>
    public static Func<ItemOutcome[], string> ForBatch { get; } = static outcomes =>
        Array.Find(outcomes, outcome => outcome.Error is not null).Error is { } error
            ? SnakeCase<CacheFailure>.Of(error.Failure)
            : RequestMeasurement.Done;

    /// <summary>Maps forwarded items like <see cref="ForBatch"/>. Shared frames answer only successes.</summary>
    public static Func<ForwardResult, string> ForForward { get; } =
        static result => result.IsAnsweredByFrames ? RequestMeasurement.Done : ForBatch(result.Outcomes);
}
