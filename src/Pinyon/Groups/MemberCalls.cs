using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Groups.Calls;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Peers.Details;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Groups;

/// <summary>Asks every member to do what concerns all keys of a group.</summary>
internal sealed class MemberCalls(GroupOwner owner, ViewPublisher views, NodeContext node)
{
    // Each member raises a floor of its own, by its own clock. What an owner's floor hides could be above a replica's,
    // if it arrives there after the clear (R8, R9):
    //
    //   owner                     replica, whose clock is behind
    //   x = 1, version 7 ────┐
    //   clear: floor 8       │    clear: floor 5
    //                        └──► 7 is kept, and would be read when the owner is gone
    //
    // So the call goes to all members once more, with the highest of these floors. Then all have the same one, and each
    // issues above it: what members tell each other of their floors later (NodeFloors) hides no later write.

    // Members may join and leave, and slots move. One that joined during the call is asked too, because it may keep
    // what was written before. One that has left answers for its slots until it has given them away.

    /// <summary>
    /// Whether members that are down are no failure, unless all owners are. They get the floor when a link opens (R8).
    /// </summary>
    public bool SkipsLost { get; init; }

    /// <exception cref="CacheException">
    /// Some members failed, and the message names them; all others have done it.
    /// </exception>
    public async ValueTask AskAllAsync(
        PeerOperation operation, PeerItem item, Deadline deadline, CancellationToken cancellationToken)
    {
        using RequestWatch? watch = node.Meter.Request(operation, owner.Name);
        var request = new PeerRequest(operation, owner.Name, HeaderFor(deadline), [item]);
        ConcurrentQueue<Failed> failed = [];
        ulong highest = await AskAllAsync(request, failed, deadline, cancellationToken);

        if (SkipsLost && !failed.IsEmpty) deadline = NewDeadline();
        PeerHeader header = HeaderFor(deadline) with { Ring = request.Header.Ring };
        request = request with { Header = header, Items = [item with { State = new PeerState(highest) }] };
        if (deadline.Remaining > TimeSpan.Zero) await AskAllAsync(request, failed, deadline, cancellationToken);

        if (SkipsLost && !failed.IsEmpty) await ReachLostAsync(request, [.. failed], cancellationToken);
        Judge([.. failed.Where(Counts)]);
        if (watch is not null) watch.Result = RequestWatch.Done;
    }

    /// <summary>Passes on what another member asks of all: it may not know all of them yet.</summary>
    public Task PassOnAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(request.Patience, node.TimeProvider);
        request = request with { Header = request.Header with { Ring = views.Current.Ring, Final = true } };
        return Task.WhenAll(
            views.Holders.Select(link => AskAsync(link, request, deadline, cancellationToken).AsTask()));
    }

    /// <param name="request">What to do.</param>
    /// <param name="failed">
    /// Members that have not done it. Those that are here already are not asked again: the first request may still
    /// arrive (R5).
    /// </param>
    /// <param name="deadline">When it has to be over.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The highest of their floors.</returns>
    private async ValueTask<ulong> AskAllAsync(
        PeerRequest request, ConcurrentQueue<Failed> failed, Deadline deadline, CancellationToken cancellationToken)
    {
        HashSet<MemberLink> asked = [.. failed.Select(member => member.Link)];
        Task<ulong> self = DoHereAsync();
        ulong highest = 0;
        for (ClusterView? view = null; view != views.Current;)
        {
            view = views.Current;
            ulong[] floors = await Task.WhenAll(views.Holders.Where(asked.Add).Select(AskLinkAsync));
            highest = Math.Max(highest, floors.DefaultIfEmpty().Max());
        }

        return Math.Max(highest, await self);

        async Task<ulong> AskLinkAsync(MemberLink link)
        {
            Answer answer = Failures.Settle(await AskAsync(link, request, deadline, cancellationToken));

            // Applications that own nothing have different groups, and keep nothing of the other ones.
            if (link.Member.Weight == 0 && answer.Error?.Failure is CacheFailure.NoSuchGroup) return 0;
            if (answer.Error is { } error) failed.Enqueue(new Failed(link, error));
            return answer.Result.Version;
        }

        async Task<ulong> DoHereAsync()
        {
            PeerHeader header = request.Header with { NotAfter = ulong.MaxValue };
            return (await owner.Writes.WriteAsync(request with { Header = header }, cancellationToken))[0].Version;
        }
    }

    // A member may be lost to this node alone. So another one passes the call on, as it does when rings differ. Or it
    // is just coming back, and received the floors before this one was raised. So it is sent the floor, which is never
    // too late.
    private async Task ReachLostAsync(PeerRequest request, Failed[] failed, CancellationToken cancellationToken)
    {
        MemberLink[] lost = [.. failed.Select(member => member.Link)];
        Task pings = Task.WhenAll(lost
            .Where(link => link is { Member.Weight: > 0, State: not LinkState.Down })
            .Select(link => link.AnswersAsync()));
        PeerRequest floor = request with { Header = request.Header with { Final = true, NotAfter = ulong.MaxValue } };
        foreach (MemberLink link in lost) _ = link.TrySendAsync(floor, views.LongestFarewell);
        if (views.Current.Links.Except(lost).FirstOrDefault() is { } other)
        {
            Deadline deadline = NewDeadline();
            PeerRequest relayed = request with { Header = HeaderFor(deadline) with { Ring = 0 } };
            await AskAsync(other, relayed, deadline, cancellationToken);
        }

        await pings;
    }

    // A silent member may have used up the time, and is skipped only after the others have tried to reach it.
    private Deadline NewDeadline() => Deadline.After(views.LongestFarewell, node.TimeProvider);

    private PeerHeader HeaderFor(Deadline deadline)
    {
        ulong now = node.Clock.Now;
        return new PeerHeader(views.Current.Ring, now, Final: false, HybridClock.Add(now, deadline.Remaining));
    }

    private bool Counts(Failed member) => views.Holders.Contains(member.Link) && !(SkipsLost && MaySkip(member.Link));

    // The copies of a member that owns nothing were ended by their owners.
    private bool MaySkip(MemberLink link) => link.Member.Weight == 0
        || (link.State is LinkState.Down && !(SlotSet.All - views.Current.Lost).IsEmpty);

    private async ValueTask<Answer> AskAsync(
        MemberLink link, PeerRequest request, Deadline deadline, CancellationToken cancellationToken)
    {
        for (int late = 1; ; late++)
        {
            Answer answer;
            try
            {
                PeerReply reply = await link.AskAsync(request, deadline.Remaining, cancellationToken);
                answer = Failures.Take(reply.Results[0], request.Operation, request.Items[0]);
            }
            catch (PeerException exception)
            {
                return new Answer(default, Failures.From(exception, request.Operation, request.Items[0]));
            }

            if (answer.Result.Status is not PeerStatus.Late || late == PeerRequest.MaxLate
                || deadline.Remaining == default)
            {
                return answer;
            }

            // Its clock is ahead of this node's, and came with the answer (R5).
            ulong now = node.Clock.Now;
            ulong notAfter = HybridClock.Add(Math.Max(now, answer.Result.Version), deadline.Remaining);
            request = request with { Header = request.Header with { Clock = now, NotAfter = notAfter } };
        }
    }

    /// <exception cref="CacheException">There are members that failed.</exception>
    public static void Judge(IReadOnlyList<Failed> failed)
    {
        if (failed.Count == 0) return;

        Failed[] sorted = [.. failed.OrderBy(member => member.Link.Member.Name, StringComparer.Ordinal)];
        string names = string.Join(", ", sorted.Select(member => member.Link.Member.Name));
        CacheException first = sorted[0].Error;
        throw new CacheException(
            first.Failure, $"Not done at {names}; done at all other members. First reason: {first.Message}", first);
    }

    /// <summary>A member that has not done it, and why.</summary>
    public readonly record struct Failed(MemberLink Link, CacheException Error);
}
