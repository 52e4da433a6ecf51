using Pinyon.Cluster;
using Pinyon.Peers;
using Pinyon.Peers.Batches;

namespace Pinyon.Groups.Calls;

/// <summary>Decides what is asked again after a member was lost, where, and when (R5, R6).</summary>
/// <param name="views">The cluster.</param>
/// <param name="node">This node.</param>
internal sealed class LostMembers(ViewPublisher views, NodeContext node)
{
    // Every link remembers whether its member is down, so what was lost with a member goes where the links say: to the
    // next member in the slot's order, or to the same one over a new connection. When depends on what was asked:
    //
    //   a read, or what was never sent          at once
    //   a plain write, the process is gone      at once: nothing is left that could apply it
    //   a plain write, the member is silent     when its first copy is past its limit (AttemptTime). Before, a member
    //                                           that was frozen would apply it on waking, over what came after it
    //   a plain write, the connection broke     never, if there is a new one at once: the member may have applied it,
    //                                           and a second time would undo what others have written in between
    //   a conditional write or an update        never: its outcome is unknown
    //
    // A stand-in refuses to write while it reaches a member before it. Then that one is pinged from here too: it may
    // just have come back. If it has not, the stand-in is asked again: it may not have noticed the loss yet.

    /// <summary>How often a request is asked again at most; the links tell after one or two.</summary>
    public const int MostTries = 6;

    /// <summary>A stand-in that refused is asked again after this.</summary>
    private static readonly TimeSpan RefusalPause = TimeSpan.FromMilliseconds(100);

    /// <summary>One attempt of a plain write is not applied later than this after it was sent.</summary>
    public static readonly TimeSpan AttemptTime = TimeSpan.FromSeconds(1.5);

    /// <summary>Waits until what was lost may be asked again.</summary>
    /// <returns>What to ask of which members; empty if no other member or no time is left.</returns>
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
            if (!call.IsShortAndPlain) return [];   // it may be applied until its deadline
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

    /// <summary>Whether it is a write that its member may still apply, or has applied.</summary>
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
