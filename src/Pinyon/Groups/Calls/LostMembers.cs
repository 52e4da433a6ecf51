using Pinyon.Cluster;
using Pinyon.Peers;
using Pinyon.Peers.Batches;

namespace Pinyon.Groups.Calls;

/// <summary>
/// Decides whether, when and where to retry the items of a request after their member became unreachable.
/// </summary>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks.</param>
internal sealed class LostMembers(ViewPublisher views, NodeContext node)
{
    // Each link tracks whether its member is down, and that state selects the target of a retry: the next member in the
    // slot's preference list, or the same member over a new connection. The time of the retry depends on the request:
    //
    //   a read, or a request that was never sent   immediately
    //   a plain write; the process has exited      immediately, because nothing can apply the first attempt any more
    //   a plain write; the member is unresponsive  after the first attempt's deadline has passed. Any earlier, and
    //                                              a frozen member could wake up and apply it over newer writes.
    //   a plain write; the connection broke        never, if the member is reachable again at once: it may have applied
    //                                              the write, and a retry would undo other callers' later writes
    //   a conditional write or an update           never, because the outcome is unknown
    //
    // A fallback node refuses a write while it can reach a member that precedes it in the preference list. This node
    // then pings that member too, because it may have just recovered. If it is still down, the write is retried at the
    // fallback node, which may not have detected the failure yet.

    /// <summary>
    /// The maximum number of failover retries per request. The link states usually settle after one or two.
    /// </summary>
    public const int MostTries = 6;

    /// <summary>The delay before retrying a write that a fallback node refused.</summary>
    private static readonly TimeSpan RefusalPause = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The deadline of a single attempt of a plain write, measured from sending. A member does not apply the attempt
    /// after this time.
    /// </summary>
    public static readonly TimeSpan AttemptTime = TimeSpan.FromSeconds(1.5);

    /// <summary>
    /// Waits until it is safe to retry the items whose member was unreachable, and selects their new targets.
    /// </summary>
    /// <returns>The batches to resend, or an empty list if nothing can be retried before the deadline.</returns>
    public async ValueTask<List<Batch<OwnerTarget>>> NextAsync(OwnerCall call, CancellationToken cancellationToken)
    {
        HashSet<MemberLink> doubtful = [];
        HashSet<MemberLink> broken = [];
        HashSet<MemberLink> silent = [];
        for (int place = 0; place < call.Answers.Length; place++)
        {
            Answer answer = call.Answers[place];
            int slot = call.Items[place].Key.Slot;
            if (answer.IsRefused) doubtful.UnionWith(call.View.LinksBefore(slot, answer.Rank));
            if (!IsWriteOf(call, answer) || answer.Link is not { } link) continue;
            (answer.WasSilent ? silent : broken).Add(link);
        }

        await Task.WhenAll(doubtful.Union(broken).Select(link => link.AnswersAsync()));
        silent.UnionWith(broken.Where(link => link is { State: LinkState.Down, IsGone: false }));
        broken.RemoveWhere(link => link.State is LinkState.Down);
        if (silent.Count > 0)
        {
            // A large or conditional write can be applied until the request's deadline, so a retry is never safe.
            if (!call.IsShortAndPlain) return [];
            long past = call.SentAt + (long)AttemptTime.TotalMilliseconds + 1;
            if (past - node.Time.Now >= call.Deadline.Remaining.TotalMilliseconds) return [];
            await node.Time.UntilAsync(past, cancellationToken);
        }

        call.View = views.Current;
        List<Batch<OwnerTarget>> next = call.Batches(place => NextOf(call, place, broken));
        bool wasRefused = next.Exists(batch => call.Answers[batch.Places[0]].IsRefused);
        if (wasRefused) await Task.Delay(RefusalPause, node.TimeProvider, cancellationToken);
        return call.Deadline.Remaining > TimeSpan.Zero ? next : [];
    }

    /// <summary>
    /// Returns whether the item is a write that the unreachable member may have applied or may still apply.
    /// </summary>
    private static bool IsWriteOf(OwnerCall call, in Answer answer) => answer.MayBeApplied && call.Operation.IsWrite();

    private static OwnerTarget? NextOf(OwnerCall call, int place, HashSet<MemberLink> broken)
    {
        Answer answer = call.Answers[place];
        if (!answer.IsLost) return null;
        bool mayBeApplied = IsWriteOf(call, answer) && answer.Link is { } link && broken.Contains(link);
        if (mayBeApplied) return null;

        if (IsWriteOf(call, answer)) call.NoteUnanswered(place);

        OwnerTarget next = call.TargetOf(place);
        bool isFinal = answer.IsRefused && next.Rank >= answer.Rank && call.Operation.DependsOnEntry(call.Items[place]);
        return isFinal ? null : next;
    }
}
