using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Requests;

/// <summary>Passes the items of a local caller's request that this node serves itself to the executor.</summary>
internal sealed class LocalRequestHandler(LocalGroup localGroup, NodeContext node)
{
    public async ValueTask HandleAsync(
        RoutedRequest call, TargetBatch batch, CancellationToken cancellationToken)
    {
        var request = new PeerRequest(
            call.Operation, localGroup.Name, CreateHeader(call, batch.Target), call.GetItems(batch.Indexes));
        var caller = new Caller(Budget: null, call.StreamsLargeValue);
        ValueTask<OperationResults> running = localGroup.Executor.ExecuteAsync(request, caller, cancellationToken);
        bool leavesThread = !running.IsCompleted
            && (call.Operation is PeerOperation.Load || request.Items is [{ WantsLoadLease: true }]);
        PeerResult[] results;
        try
        {
            results = (await running).Results;
        }
        catch (CacheException error) when (error.Failure is CacheFailure.OutcomeUnknown)
        {
            call.Fail(batch.Indexes, error);
            return;
        }
        finally
        {
            // Leave the thread that has ended the wait, which a factory, or a caller that blocks after its await, would
            // otherwise occupy. It is a loader's thread, or has further requests to wake.
            if (leavesThread) await IoThread.LeaveAsync();
        }

        for (int i = 0; i < results.Length; i++)
        {
            call.Outcomes[batch.Indexes[i]] = new ItemOutcome(results[i]) { Rank = batch.Target.OutcomeRank };
        }
    }

    private PeerHeader CreateHeader(RoutedRequest call, RequestTarget target)
    {
        bool waitsForLoader = call.Operation is PeerOperation.Load && localGroup.HasLoader;
        TimeSpan wait = waitsForLoader ? call.Deadline.Remaining : call.Deadline.WaitTimeout;
        return new PeerHeader(call.View.RingChecksum, node.Clock.Now, target.IsRedirected, NotAfter: ulong.MaxValue)
        {
            FallbackRank = target.Rank,
            LoadDepth = call.LoadDepth,
            WaitMilliseconds = (long)wait.TotalMilliseconds,
        };
    }
}
