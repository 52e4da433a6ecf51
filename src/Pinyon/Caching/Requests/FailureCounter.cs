using Pinyon.Analysis;
using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Requests;

/// <summary>Counts the items of finished requests that the cache has failed to serve.</summary>
internal static class FailureCounter
{
    /// <inheritdoc cref="GroupStatistics.Failures"/>
    public static void Count(RoutedRequest call, LocalGroup group)
    {
        for (int i = 0; i < call.Outcomes.Length; i++)
        {
            if (call.Outcomes[i].Error?.Failure is not { } failure || IsAnswer(failure)) continue;

            // A transaction repeats its failed calls, and counts only its own failure.
            bool isControl = call.Operation is PeerOperation.ControlTransaction;
            if (isControl || call.Items[i].Procedure?.Ticket is not null) continue;
            group.Counters.Failures.Add(1);

            // The owner has counted a miss if the read has failed while it waited for a loader.
            if (!call.Operation.IsNearCacheable()) continue;
            bool mayBeCounted = failure is CacheFailure.TimedOut or CacheFailure.Busy or CacheFailure.LoadFailed;
            group.Analyzer.Record(call.Items[i].Key.Bytes.Span, mayBeCounted ? Tally.FailedMisses : Tally.FailedReads);
        }
    }

    /// <summary>Counts a transaction that has failed.</summary>
    public static void Count(CacheException error, LocalGroup group)
    {
        if (!IsAnswer(error.Failure)) group.Counters.Failures.Add(1);
    }

    // Returns whether an owner that works gives this error too.
    private static bool IsAnswer(CacheFailure failure) => failure is CacheFailure.TooLarge or CacheFailure.NotANumber
        or CacheFailure.Overflow or CacheFailure.WrongType or CacheFailure.OutOfMemory;
}
