using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Requests;

/// <summary>Sends a group-wide operation, a clear or a removal by tag or prefix, to every member.</summary>
internal sealed class Broadcaster(LocalGroup localGroup, ViewPublisher views, NodeContext node)
{
    // An invalidation is broadcast in two rounds. In the first round, each member raises its invalidation watermark
    // (the version up to which entries count as removed) to its own hybrid logical clock. That alone is not enough: an
    // entry that the owner has invalidated can reach a replica later, with a version above the replica's watermark:
    //
    //   owner                        replica, whose clock is behind
    //   x = 1, version 7 ───────┐
    //   clear: watermark 8      │    clear: watermark 5
    //                           └──► version 7 is stored, and would be read if the owner failed
    //
    // The second round therefore sends the highest watermark to all members. Afterwards they share one watermark and
    // issue only versions above it, so a later exchange of watermarks (WatermarkRegistry) cannot invalidate a newer
    // write.

    // The membership can change during a broadcast. The broadcast is also sent to a member that joins meanwhile,
    // because that member may already store older entries, and to a leaving member until it has migrated its slots.

    /// <summary>
    /// Whether an invalidation succeeds even though some members are down, provided that at least one slot owner
    /// is up. A skipped member learns of the invalidation when it reconnects.
    /// </summary>
    public bool SkipUnreachableMembers { get; init; }

    /// <summary>Executes a clear, or a removal by tag or prefix, on every member, including this node.</summary>
    /// <exception cref="CacheException">
    /// The operation failed on the members that the message lists. It succeeded on all other members.
    /// </exception>
    public async ValueTask BroadcastAsync(
        PeerOperation operation, PeerItem item, Deadline deadline, CancellationToken cancellationToken)
    {
        if (!node.StartGate.IsOpen)
        {
            TimeSpan timeout = deadline.Remaining;
            await node.StartGate.WaitAsync(cancellationToken);
            deadline = Deadline.After(timeout, node.TimeProvider);
        }

        using RequestMeasurement? watch = node.Meter.StartRequest(operation, localGroup.Name);
        var request = new PeerRequest(operation, localGroup.Name, CreateHeader(deadline), [item]);
        ConcurrentQueue<MemberFailure> failed = [];
        ulong highestWatermark = await BroadcastAsync(request, failed, deadline, cancellationToken);

        if (SkipUnreachableMembers && !failed.IsEmpty) deadline = CreateFollowUpDeadline();
        PeerHeader header = CreateHeader(deadline) with { RingChecksum = request.Header.RingChecksum };
        request =
            request with { Header = header, Items = [item with { State = new PeerEntryState(highestWatermark) }] };
        if (deadline.Remaining > TimeSpan.Zero) await BroadcastAsync(request, failed, deadline, cancellationToken);

        if (SkipUnreachableMembers && !failed.IsEmpty)
        {
            await NotifyUnreachableAsync(request, [.. failed], cancellationToken);
        }

        ThrowIfAnyFailed([.. failed.Where(IsFailure)]);
        if (watch is not null) watch.Result = RequestMeasurement.Done;
    }

    /// <summary>
    /// Forwards another member's clear or tag removal to all members that this node knows, because the sender may not
    /// know all of them.
    /// </summary>
    public Task RelayAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        var deadline = Deadline.After(request.BudgetTimeout, node.TimeProvider);
        request =
            request with { Header = request.Header with { RingChecksum = views.Current.RingChecksum, IsFinal = true } };
        return Task.WhenAll(
            views.CurrentAndDepartingLinks.Select(
                link => SendAsync(link, request, deadline, cancellationToken).AsTask()));
    }

    /// <summary>Runs one round of the broadcast: executes the request locally and on every other member.</summary>
    /// <param name="request">The clear or tag removal.</param>
    /// <param name="failed">
    /// Collects the members on which the request failed. Members that are already listed are skipped, because their
    /// earlier request may still arrive.
    /// </param>
    /// <param name="deadline">The time by which the round must complete.</param>
    /// <param name="cancellationToken">Cancels waiting for replies.</param>
    /// <returns>The highest watermark that any member reported.</returns>
    private async ValueTask<ulong> BroadcastAsync(
        PeerRequest request,
        ConcurrentQueue<MemberFailure> failed,
        Deadline deadline,
        CancellationToken cancellationToken)
    {
        HashSet<MemberLink> contacted = [.. failed.Select(member => member.Link)];
        Task<ulong> self = ExecuteLocallyAsync();
        ulong highestWatermark = 0;
        for (ClusterView? view = null; view != views.Current;)
        {
            view = views.Current;
            ulong[] watermarks =
                await Task.WhenAll(views.CurrentAndDepartingLinks.Where(contacted.Add).Select(SendToMemberAsync));
            highestWatermark = Math.Max(highestWatermark, watermarks.DefaultIfEmpty().Max());
        }

        return Math.Max(highestWatermark, await self);

        async Task<ulong> SendToMemberAsync(MemberLink link)
        {
            ItemOutcome outcome =
                FailureMapper.ResolveStatus(await SendAsync(link, request, deadline, cancellationToken));

            // Ignore "no such group" from a lite member (weight 0, owns no keys). It need not have this group, and then
            // has nothing to invalidate.
            if (link.Member.Weight == 0 && outcome.Error?.Failure is CacheFailure.NoSuchGroup) return 0;
            if (outcome.Error is { } error) failed.Enqueue(new MemberFailure(link, error));
            return outcome.Result.Version;
        }

        async Task<ulong> ExecuteLocallyAsync()
        {
            PeerHeader header = request.Header with { NotAfter = ulong.MaxValue };
            return (await localGroup.Writes.WriteAsync(request with { Header = header }, cancellationToken))[0].Version;
        }
    }

    // Tries two more ways to deliver the invalidation watermark (the version up to which entries are cleared) to the
    // members that did not reply:
    // * Asks another member to relay the request, in case they are unreachable only from this node. A ring checksum of
    //   0 in the request makes that member relay it.
    // * Sends the request to them directly, without a deadline. A member that has just reconnected may have exchanged
    //   watermarks with this node before this watermark was raised, and would otherwise miss it.
    private async Task NotifyUnreachableAsync(
        PeerRequest request, MemberFailure[] failed, CancellationToken cancellationToken)
    {
        MemberLink[] unreachable = [.. failed.Select(member => member.Link)];
        Task pings = Task.WhenAll(unreachable
            .Where(link => link is { Member.Weight: > 0, State: not LinkState.Down })
            .Select(link => link.ProbeAsync()));
        PeerRequest watermarkRequest =
            request with { Header = request.Header with { IsFinal = true, NotAfter = ulong.MaxValue } };
        foreach (MemberLink link in unreachable) _ = link.TrySendAsync(watermarkRequest, views.OldViewTimeout);
        if (views.Current.Links.Except(unreachable).FirstOrDefault() is { } other)
        {
            Deadline deadline = CreateFollowUpDeadline();
            PeerRequest relayed = request with { Header = CreateHeader(deadline) with { RingChecksum = 0 } };
            await SendAsync(other, relayed, deadline, cancellationToken);
        }

        await pings;
    }

    // Returns a new deadline for the second round of a broadcast and for relaying it. Waiting for an unresponsive
    // member may have used up the original deadline, but the other members must still get these requests.
    private Deadline CreateFollowUpDeadline() => Deadline.After(views.OldViewTimeout, node.TimeProvider);

    private PeerHeader CreateHeader(Deadline deadline)
    {
        ulong now = node.Clock.Now;
        return new PeerHeader(
            views.Current.RingChecksum, now, IsFinal: false, HybridClock.Add(now, deadline.Remaining));
    }

    private bool IsFailure(MemberFailure member) =>
        views.CurrentAndDepartingLinks.Contains(member.Link) && !(SkipUnreachableMembers && MaySkip(member.Link));

    // Returns whether the broadcast may succeed without a member on which it failed. That is true for a lite member
    // (weight 0), because the key owners have already invalidated its cached copies. It is also true for a member that
    // is down, as long as at least one slot owner is up.
    private bool MaySkip(MemberLink link) => link.Member.Weight == 0
        || (link.State is LinkState.Down && !(SlotSet.All - views.Current.SlotsWithOwnerDown).IsEmpty);

    private async ValueTask<ItemOutcome> SendAsync(
        MemberLink link, PeerRequest request, Deadline deadline, CancellationToken cancellationToken)
    {
        for (int attempt = 1; ; attempt++)
        {
            ItemOutcome outcome;
            try
            {
                PeerReply? reply = SkipUnreachableMembers
                    ? await link.SendAsync(request, deadline.Remaining, cancellationToken)
                    : await link.SendUnlessLeftAsync(request, deadline, cancellationToken);
                if (reply is null) return new ItemOutcome(new PeerResult(PeerStatus.Stored));
                outcome = FailureMapper.ToOutcome(reply.Results[0], request.Operation, request.Items[0]);
            }
            catch (PeerException exception)
            {
                return new ItemOutcome(
                    default, FailureMapper.ToException(exception, request.Operation, request.Items[0]));
            }

            if (outcome.Result.Status is not PeerStatus.DeadlineExceeded || attempt == PeerRequest.MaxDeadlineRejections
                || deadline.Remaining == default)
            {
                return outcome;
            }

            // Retry with a later deadline, computed from the clock value in the member's reply. The member's clock is
            // ahead of this node's, so it rejected the request as too late.
            ulong now = node.Clock.Now;
            ulong notAfter = HybridClock.Add(Math.Max(now, outcome.Result.Version), deadline.Remaining);
            request = request with { Header = request.Header with { Clock = now, NotAfter = notAfter } };
        }
    }

    /// <summary>Throws an exception that lists the failed members, unless <paramref name="failed"/> is empty.</summary>
    /// <exception cref="CacheException">At least one member failed.</exception>
    public static void ThrowIfAnyFailed(IReadOnlyList<MemberFailure> failed)
    {
        if (failed.Count == 0) return;

        MemberFailure[] sorted = [.. failed.OrderBy(member => member.Link.Member.Name, StringComparer.Ordinal)];
        string names = string.Join(", ", sorted.Select(member => member.Link.Member.Name));
        CacheException first = sorted[0].Error;
        string message = $"The operation failed on {names}; it succeeded on all other members. "
            + $"First error: {first.Message}";
        throw new CacheException(first.Failure, message, first);
    }

    /// <summary>A member on which a broadcast failed, and the error.</summary>
    public readonly record struct MemberFailure(MemberLink Link, CacheException Error);
}
