using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>Decides which items of a load are sent again because they are still waiting for a loader.</summary>
/// <param name="call">The request, after its first attempt.</param>
internal sealed class LoadRepeater(RoutedRequest call)
{
    // A load may take longer than a request. The request timeout also limits queueing, failover and the wait before a
    // stale value is served, so it is not raised. Instead, the caller asks again, at the member that owns the key then:
    //
    //   caller   load ─────────── load, ticket 7 ────────── load, ticket 8 ── the value
    //   owner    starts the load  ↑ running: ticket 7       ↑ running: ticket 8
    //
    // The ticket lets the owner continue the earlier wait (see SuspendedWaiterTable). A new owner ignores it.

    /// <summary>The deadline of the attempt with which the wait for the present loads has begun.</summary>
    private Deadline _first = call.Deadline;

    /// <summary>Prepares the items to send again, and groups them by member. The result can be empty.</summary>
    public List<TargetBatch> Plan(ClusterView view)
    {
        call.View = view;
        Deadline first = _first;
        bool hasPrivateLoads = false;
        List<TargetBatch> batches = call.CreateBatches(index =>
        {
            if (GetNextOptions(index, first) is not { } options) return null;
            hasPrivateLoads |= options.LoadTicket == 0;
            call.Items[index] = call.Items[index] with { ReadOptions = options, IsRepeated = true };
            return call.GetTarget(index);
        });

        // A caller that has waited for another caller's private result gets a whole load timeout for its own load.
        if (hasPrivateLoads) _first = first.Restart();
        return batches;
    }

    private PeerReadOptions? GetNextOptions(int index, in Deadline first)
    {
        PeerReadOptions? options = call.Items[index].ReadOptions;
        return call.Outcomes[index].Result switch
        {
            { Status: PeerStatus.NotShared } when options is not { IsPrivate: true } =>
                (options ?? new()) with { IsPrivate = true, LoadTicket = 0 },
            { Status: PeerStatus.LoadRunning, Detail: RunningLoad load } when MayWaitFor(load, first) =>
                (options ?? new()) with { LoadTicket = load.Ticket },
            _ => null,
        };
    }

    private bool MayWaitFor(RunningLoad load, in Deadline first)
    {
        // An owner waits for a good part of an attempt. If it answered at once, asking again would be a busy loop.
        if (call.Deadline.Elapsed < call.Deadline.Remaining / 4) return false;
        return first.GetRemainingOf(TimeSpan.FromMilliseconds(load.TimeoutMilliseconds)) > TimeSpan.Zero;
    }
}
