using System.Collections.Concurrent;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Requests;
using Pinyon.Views;

namespace Pinyon.Invalidation;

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
    // issue only versions above it, so a later exchange of watermarks (IGroupExchange) cannot invalidate a newer
    // write.

    // The membership can change during a broadcast. The broadcast is also sent to a member that joins meanwhile,
    // because that member may already store older entries, and to a leaving member until it has migrated its slots.
    // While member lists differ, a slot's owner can be missing from this node's list. Such an owner is known from its
    // slot status, and receives both rounds over a temporary connection.

    // A member that is down does not fail the broadcast, which would otherwise fail for as long as a killed member
    // stays in a static list. No other node serves the invalidated entries, whether as replicas, fallback entries or
    // near-cache entries, and the member receives the watermark when it reconnects. The member may be unreachable only
    // from this node, however, and still serve other nodes. Each round that skips a member is therefore also relayed
    // through a second member, just as a fallback node pings the owner before it accepts a write.

    /// <summary>
    /// The minimum time to wait for a member's reply, even if the request timeout is shorter. The transport needs this
    /// long to detect that a silent member is down.
    /// </summary>
    private static readonly TimeSpan MinReplyTimeout = 2 * LinkProber.PingTimeout;

    /// <summary>
    /// The minimum timeout of each round of a removal by tag or prefix. A removal that fails is applied only in part,
    /// so it waits for a member that is slow but not down, such as a new process on a busy machine.
    /// </summary>
    private static readonly TimeSpan MinRoundTimeout = LocalHealth.MaxGracePeriod;

    /// <summary>The longest wait for earlier broadcasts, which take some seconds if a member has just frozen.</summary>
    private static readonly TimeSpan PermitTimeout = TimeSpan.FromSeconds(15);

    /// <summary>Executes a clear, or a removal by tag or prefix, on this node and every member that is up.</summary>
    /// <exception cref="CacheException">
    /// The operation failed on the members that the message lists. It succeeded on all other members that are up.
    /// </exception>
    public async ValueTask BroadcastAsync(
        PeerOperation operation, PeerItem item, Deadline deadline, CancellationToken cancellationToken)
    {
        TimeSpan timeout = deadline.Remaining;
        await views.WaitForMembersAsync(timeout, cancellationToken);
        cancellationToken.ThrowIfCancellationRequested();
        if (views.LocalState.StartGate.IsBeforeJoin)
        {
            throw new CacheException(CacheFailure.NotJoined, "This node has not joined yet. Nothing was removed.");
        }

        // Only the wait is cancelled. A broadcast that stopped between its steps would leave the members in different
        // states.
        Task broadcast = RunAloneOrBatchedAsync(operation, item, timeout, cancellationToken);
        await broadcast.CompletesWithinAsync(Timeout.InfiniteTimeSpan, node.TimeProvider, cancellationToken);
        await broadcast;
    }

    /// <summary>Repeats a removal whose sender has prepared it, but has not sent its final watermark.</summary>
    /// <inheritdoc cref="BroadcastAsync" path="/exception"/>
    public Task RepeatAsync(PreparedRemoval removal) => RunAsync(
        PeerOperation.RemoveTag, new PeerItem(removal.Tag), removal.FurtherTags, views.OldViewTimeout, removal.Id);

    /// <summary>Returns the slot owners to which this node has no link, because member lists differ.</summary>
    public IEnumerable<Member> FindUnlistedOwners()
    {
        HashSet<string> linked = [.. views.CurrentAndDepartingLinks.Select(link => link.Member.Name)];
        return views.Current.States.Peers
            .Where(peer => peer.IsUp && !linked.Contains(peer.Member.Name))
            .Select(peer => peer.Member);
    }

    private static CacheException CreateBusyException() =>
        new(CacheFailure.Busy, "Too many removals are in progress. Nothing was removed; retry later.");

    private async Task RunAloneOrBatchedAsync(
        PeerOperation operation, PeerItem item, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using RequestMeasurement? watch = node.Meter.StartRequest(operation, localGroup.Name);
        if (operation is PeerOperation.RemoveTag && !RemovalAnnouncer.ConcernsAllEntries(operation, item.Key))
        {
            bool isRemoved = await localGroup.Invalidator.TagBatcher.TryRemoveAsync(
                [StableHash.Of(item.Key.Bytes.Span)],
                furtherTags => RunWithPermitAsync(operation, item, furtherTags, timeout, CancellationToken.None),
                PermitTimeout,
                cancellationToken);
            if (!isRemoved) throw CreateBusyException();
        }
        else
        {
            await RunWithPermitAsync(operation, item, furtherTags: [], timeout, cancellationToken);
        }

        if (watch is not null) watch.Result = RequestMeasurement.Done;
    }

    private async Task<bool> RunWithPermitAsync(
        PeerOperation operation,
        PeerItem item,
        ulong[] furtherTags,
        TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        MemoryBudget permits = localGroup.Invalidator.BroadcastPermits;
        if (!await permits.WaitAsync(1, PermitTimeout, CancellationToken.None)) throw CreateBusyException();

        InterruptedRemovals interrupted = localGroup.Invalidator.Interrupted;
        ulong[] names = [StableHash.Of(item.Key.Bytes.Span), .. furtherTags];
        ulong startedAt = node.Clock.Next();
        ulong id = startedAt ^ StableHash.OfName(views.Current.Self.Name);
        bool reachesOthers = !RemovalAnnouncer.ConcernsAllEntries(operation, item.Key)
            && views.Current.Links.Any(static link => link.State is not LinkState.Down);
        try
        {
            cancellationToken.ThrowIfCancellationRequested();
            PeerRequest secondRound = await RunAsync(operation, item, furtherTags, timeout, id);
            ulong[] repeatedIds = interrupted.TakeRepeated(operation, names, startedAt);
            await Task.WhenAll(repeatedIds.Select(repeatedId => EndAnnouncementAsync(repeatedId, secondRound)));
            return true;
        }
        catch (CacheException) when (reachesOthers)
        {
            interrupted.Add(id, operation, names, node.Clock.Now);
            throw;
        }
        finally
        {
            permits.Release(1);
        }
    }

    // Sends the second round of a repeat again, with the ID of the interrupted removal. The members already have its
    // watermark, so it only ends that removal's announcement. If it fails on a member, the announcement expires there.
    private async Task EndAnnouncementAsync(ulong id, PeerRequest secondRound)
    {
        PeerItem item = secondRound.Items[0];
        var round = InvalidationRound.Of(item);
        round = round with { Announcement = round.Announcement! with { Id = id } };
        PeerRequest request = secondRound with { Items = [item with { Detail = round }] };
        Deadline deadline = StartRound(request, views.OldViewTimeout);
        await RunRoundAsync(request, new BroadcastRound(), deadline, node.Tasks.Stopping);
    }

    // Returns the request of the second round.
    private async Task<PeerRequest> RunAsync(
        PeerOperation operation, PeerItem item, ulong[] furtherTags, TimeSpan timeout, ulong id)
    {
        CancellationToken cancellationToken = node.Tasks.Stopping;

        // 1. Tell the members which cached copies to stop serving.
        var deadline = Deadline.After(timeout, node.TimeProvider);
        var announcer = new RemovalAnnouncer(localGroup, views, node);
        var detail = new InvalidationRound
        {
            ClearId = operation is PeerOperation.Clear ? node.CreateId() : 0,
            FurtherTags = furtherTags,
            Announcement = await announcer.AnnounceAsync(
                operation, item.Key, furtherTags, id, deadline, cancellationToken),
        };

        // 2. Collect the highest watermark.
        var header = new PeerHeader(views.Current.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        var request = new PeerRequest(operation, localGroup.Name, header, [item with { Detail = detail }]);
        var first = new BroadcastRound();
        await RunRoundAsync(request, first, StartRound(request, timeout), cancellationToken);

        // 3. Send that watermark to all members on which the first round has not failed.
        request = request with { Items = [item with { Detail = detail with { Watermark = first.HighestWatermark } }] };
        var second = new BroadcastRound { Failures = first.Failures };
        await RunRoundAsync(request, second, StartRound(request, views.OldViewTimeout), cancellationToken);

        // 4. Send the watermark to the skipped members anyway. A member that has just reconnected may have exchanged
        //    watermarks with this node before this watermark was raised.
        PeerRequest late =
            WithRelay(request, RelayMode.Never) with { Header = header with { NotAfter = ulong.MaxValue } };
        foreach (MemberLink link in second.Skipped) node.Tasks.Observe(link.TrySendAsync(late, views.OldViewTimeout));

        ThrowIfAnyFailed([.. second.Failures.DistinctBy(each => each.Link).Where(IsRelevant)]);
        if (!second.Skipped.IsEmpty) await views.Current.Coordinator!.PublishAsync(); // This may reveal a cut.
        if (!first.HasReachedOwner || !second.HasReachedOwner || views.Current.States.IsCutOff)
        {
            throw new CacheException(CacheFailure.OwnerUnreachable, "Too few members are reachable for a removal.");
        }

        return request;
    }

    /// <summary>
    /// Forwards another member's invalidation to the members that this node knows, if the sender asks for that because
    /// it cannot reach them all, or if the sender has a different member list and may not know them all.
    /// </summary>
    /// <param name="request">One round of the other member's broadcast.</param>
    /// <param name="result">The result of the request on this node.</param>
    /// <param name="cancellationToken">Cancels waiting for replies.</param>
    /// <returns>The result for the sender. If the sender asked for the relay, it covers all members.</returns>
    public async ValueTask<PeerResult> RelayIfNeededAsync(
        PeerRequest request, PeerResult result, CancellationToken cancellationToken)
    {
        ulong ringChecksum = views.Current.RingChecksum;
        RelayMode relay = InvalidationRound.Of(request.Items[0]).Relay;
        bool isRequested = relay is RelayMode.Always;
        bool isNeeded = isRequested || (IsSecondRound(request) && request.Header.RingChecksum != ringChecksum);
        if (!isNeeded || relay is RelayMode.Never || result.Status is not PeerStatus.Stored) return result;

        var round = new BroadcastRound();
        request = WithRelay(request, RelayMode.Never);
        request = request with { Header = request.Header with { RingChecksum = ringChecksum } };

        // The sender itself reaches the members that have confirmed its announcement, unless it has asked for help.
        RemovalAnnouncement? announcement = isRequested ? null : InvalidationRound.Of(request.Items[0]).Announcement;
        IEnumerable<MemberLink> known = views.Current.Links
            .Where(link => announcement?.Includes(StableHash.OfName(link.Member.Name)) is true);
        Deadline deadline = StartRound(request, views.OldViewTimeout);
        await SendToAllAsync(request, round, except: known, deadline, cancellationToken);
        if (!isRequested) return result;

        return round.Failures.Any(IsRelevant)
            ? new PeerResult(PeerStatus.Busy)
            : result with { Version = Math.Max(result.Version, round.HighestWatermark) };
    }

    /// <summary>Executes one round of a broadcast on this node, and tells its clients the new watermark.</summary>
    public async Task<PeerResult[]> ExecuteLocallyAsync(PeerRequest request, CancellationToken cancellationToken)
    {
        PeerItem item = request.Items[0];
        var round = InvalidationRound.Of(item);
        bool isClear = round.ClearId != 0;
        if (isClear && !IsSecondRound(request)) await localGroup.Atomic.BeginClearAsync(round.ClearId);
        PeerResult[] results = await localGroup.Executor.ExecuteAsync(request, cancellationToken);
        if (isClear && IsSecondRound(request)) localGroup.Atomic.EndClear(round.ClearId);

        // A watermark ends the announcement of its removal, so only the final one may follow an announcement.
        bool isDue = IsSecondRound(request) || round.Announcement is null;
        if (!isDue || results[0].Status is not PeerStatus.Stored) return results;
        item = item with { Detail = round with { Watermark = results[0].Version } };
        await views.Clients.NotifyCachesAsync(request with { Items = [item] });
        return results;
    }

    private static bool IsSecondRound(PeerRequest request) => InvalidationRound.Of(request.Items[0]).Watermark != 0;

    private static PeerRequest WithRelay(PeerRequest request, RelayMode relay) => request with
    {
        Items = Array.ConvertAll(
            request.Items, item => item with { Detail = InvalidationRound.Of(item) with { Relay = relay } }),
    };

    // A clear keeps to the request timeout, because transactions wait between its rounds.
    private Deadline StartRound(PeerRequest request, TimeSpan timeout)
    {
        bool isClear = request.Operation is PeerOperation.Clear;
        return Deadline.After(isClear || timeout > MinRoundTimeout ? timeout : MinRoundTimeout, node.TimeProvider);
    }

    /// <summary>Runs one round of the broadcast: executes the request locally and on every other member.</summary>
    private async ValueTask RunRoundAsync(
        PeerRequest request, BroadcastRound round, Deadline deadline, CancellationToken cancellationToken)
    {
        PeerHeader header = request.Header with { NotAfter = ulong.MaxValue };
        Task<PeerResult[]> local = ExecuteLocallyAsync(request with { Header = header }, cancellationToken);
        IEnumerable<MemberLink> failed = round.Failures.Select(failure => failure.Link);
        await Task.WhenAll(
            SendToAllAsync(request, round, except: failed, deadline, cancellationToken),
            SendToUnlistedOwnersAsync(request, round, cancellationToken));
        round.AddWatermark((await local)[0].Version);
        if (!views.Current.AssignedSlots.IsEmpty) round.HasReachedOwner = true;
        if (!round.Skipped.IsEmpty) await RequestRelayAsync(request, round, cancellationToken);
    }

    private async Task SendToAllAsync(
        PeerRequest request,
        BroadcastRound round,
        IEnumerable<MemberLink> except,
        Deadline deadline,
        CancellationToken cancellationToken)
    {
        HashSet<MemberLink> contacted = [.. except];
        for (ClusterView? view = null; view != views.Current;)
        {
            view = views.Current;
            await Task.WhenAll(views.CurrentAndDepartingLinks.Where(contacted.Add).Select(SendToMemberAsync));
        }

        async Task SendToMemberAsync(MemberLink link)
        {
            ItemOutcome? outcome = await SendAsync(link, request, deadline, cancellationToken);
            if (outcome is null) round.Skipped.Enqueue(link);
            else if (outcome.Value.Error is { } error) round.Failures.Enqueue(new MemberFailure(link, error));
            else round.AddWatermark(outcome.Value.Result.Version);
            if (outcome is { Error: null }) round.HasReachedOwner = true;
        }
    }

    // Sends a round to the slot owners to which this node has no link. An owner that does not apply the request is
    // skipped. Its entries become invalid when they migrate to a member that has the watermark.
    private Task SendToUnlistedOwnersAsync(
        PeerRequest request, BroadcastRound round, CancellationToken cancellationToken)
    {
        // As in SendAsync, the first round is valid only while this node waits for the reply.
        TimeSpan timeout = FailoverPolicy.WriteAttemptTimeout;
        ulong now = node.Clock.Now;
        ulong notAfter = IsSecondRound(request) ? ulong.MaxValue : HybridClock.Add(now, timeout);
        long expiredAt = GetExpirationTime(timeout);
        PeerHeader header = request.Header with { Clock = now, NotAfter = notAfter };
        request = WithRelay(request, RelayMode.Never) with { Header = header };

        return Task.WhenAll(FindUnlistedOwners().Select(SendToOwnerAsync));

        async Task SendToOwnerAsync(Member owner)
        {
            try
            {
                using IPeer connection = views.Connect(owner);
                PeerResult result = (await connection.SendAsync(request, timeout, cancellationToken)).Results[0];
                if (result.Status is PeerStatus.Stored) round.AddWatermark(result.Version);
            }
            catch (PeerException exception)
            {
                // An unreachable owner does not fail the broadcast, like a member that is down.
                bool mayBeFrozen = exception.Failure is PeerFailure.TimedOut || exception.IsUnresponsive;
                bool mayRaiseLater = mayBeFrozen && !IsSecondRound(request);
                if (mayRaiseLater) await node.Time.DelayUntilAsync(expiredAt, cancellationToken);
            }
        }
    }

    // Asks one member that is up to repeat a round, in case it can reach the members that this node has skipped. If the
    // relay fails, those members may still serve the invalidated entries, so the round has failed on them.
    private async Task RequestRelayAsync(PeerRequest request, BroadcastRound round, CancellationToken cancellationToken)
    {
        request = WithRelay(request, RelayMode.Always);
        IEnumerable<MemberLink> candidates =
            views.Current.Links.Except(round.Skipped).Except(round.Failures.Select(failure => failure.Link));
        foreach (MemberLink relay in candidates)
        {
            // Allow the relaying member time to find out for itself that a member is down.
            TimeSpan timeout = StartRound(request, views.OldViewTimeout).Remaining + MinReplyTimeout;
            var deadline = Deadline.After(timeout, node.TimeProvider);
            if (await SendAsync(relay, request, deadline, cancellationToken) is not { } outcome) continue;

            round.AddWatermark(outcome.Result.Version);
            round.HasReachedOwner = true;
            if (outcome.Error is null) return;

            string message = $"The member is unreachable, and relaying through {relay.Member.Name} failed.";
            var error = new CacheException(CacheFailure.OwnerUnreachable, message, outcome.Error);
            foreach (MemberLink link in round.Skipped) round.Failures.Enqueue(new MemberFailure(link, error));
            return;
        }
    }

    // Returns whether a failure on a member fails the broadcast. It does not if the member is gone.
    private bool IsRelevant(MemberFailure failure) => views.CurrentAndDepartingLinks.Contains(failure.Link);

    /// <summary>Sends one round's request to a member, and returns its outcome, or null if it is down.</summary>
    private async ValueTask<ItemOutcome?> SendAsync(
        MemberLink link, PeerRequest request, Deadline deadline, CancellationToken cancellationToken)
    {
        // An attempt that is sent just before a ping marks the member as down would have to be waited out.
        if (link.State is LinkState.Open)
        {
            await link.LatestPing.CompletesWithinAsync(LinkProber.PingTimeout, node.TimeProvider, cancellationToken);
        }

        ulong memberClock = 0;
        for (int attempt = 1; link.State is not LinkState.Down; attempt++)
        {
            // In the first round, a member uses its current clock as the watermark. A frozen member must not do that
            // after the broadcast has returned, or it would invalidate later writes. So an attempt is valid only
            // briefly, and is waited out if the member turns out to be unresponsive.
            TimeSpan validity = GetValidity(link, attempt, deadline);
            ulong now = node.Clock.Now;
            ulong notAfter = HybridClock.Add(Math.Max(now, memberClock), validity);
            long expiredAt = GetExpirationTime(validity);
            request = request with { Header = request.Header with { Clock = now, NotAfter = notAfter } };
            bool mayResend = attempt == 1 && CanResend(request, deadline);
            TimeSpan wait = mayResend ? views.OldViewTimeout : deadline.Remaining;
            var replyDeadline = Deadline.After(wait < MinReplyTimeout ? MinReplyTimeout : wait, node.TimeProvider);
            ItemOutcome outcome;
            try
            {
                if (await link.SendUnlessDownAsync(request, replyDeadline, cancellationToken) is not { } reply)
                {
                    bool mayRaiseLater =
                        !IsSecondRound(request) && link is { RefusesConnections: false, IsClosed: false };
                    if (mayRaiseLater) await node.Time.DelayUntilAsync(expiredAt, cancellationToken);
                    return null;
                }

                outcome = FailureMapper.ToOutcome(reply.Results[0], request.Operation, request.Items[0]);
            }
            catch (PeerException exception) when (mayResend && exception.Failure is PeerFailure.TimedOut)
            {
                continue; // The attempt has expired, so there is no point in waiting for its rejection.
            }
            catch (PeerException exception)
            {
                return new ItemOutcome(
                    default, FailureMapper.ToException(exception, request.Operation, request.Items[0]));
            }

            if (outcome.Result.Status is not PeerStatus.DeadlineExceeded || attempt == PeerRequest.MaxDeadlineRejections
                || deadline.Remaining == default)
            {
                return FailureMapper.ResolveStatus(outcome);
            }

            // Retry with a later deadline, computed from the clock value in the member's reply. The member rejected
            // the request as too late, because it is slow or its clock is ahead of this node's.
            memberClock = outcome.Result.RejectionClock;
        }

        return null;
    }

    // A relay keeps sending attempts of its own, so it must be awaited: they could raise a watermark much later.
    private bool CanResend(PeerRequest request, Deadline deadline) =>
        InvalidationRound.Of(request.Items[0]).Relay is not RelayMode.Always
        && deadline.Remaining > views.OldViewTimeout + MinReplyTimeout;

    // Returns the monotonic time from which members reject a request that is sent now. The monotonic clock and the
    // hybrid logical clock both round down, so each adds a millisecond.
    private long GetExpirationTime(TimeSpan validity) => node.Time.Now + (long)validity.TotalMilliseconds + 2;

    // The first attempt expires by the time that a frozen member is marked as down. A slow member then gets more time.
    private static TimeSpan GetValidity(MemberLink link, int attempt, Deadline deadline)
    {
        TimeSpan validity = FailoverPolicy.WriteAttemptTimeout * (1 << (attempt - 1));
        if (attempt == 1 && link.TimeUntilUnresponsive is { } limit && limit < validity) validity = limit;
        return validity < deadline.Remaining ? validity : deadline.Remaining;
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
    public sealed record MemberFailure(MemberLink Link, CacheException Error);
}

/// <summary>Collects the members' outcomes in one round of a <see cref="Broadcaster"/>. Thread-safe.</summary>
internal sealed class BroadcastRound
{
    private ulong _highestWatermark;

    /// <summary>The highest invalidation watermark that any member has reported.</summary>
    public ulong HighestWatermark => Volatile.Read(ref _highestWatermark);

    /// <summary>The members that did not receive the request because they are down.</summary>
    public ConcurrentQueue<MemberLink> Skipped { get; } = [];

    /// <summary>The members that are up, or may be up, but have not applied the request.</summary>
    public ConcurrentQueue<Broadcaster.MemberFailure> Failures { get; init; } = [];

    /// <summary>Whether any node that stores entries has applied the request.</summary>
    public bool HasReachedOwner { get; set; }

    public void AddWatermark(ulong watermark) => Atomic.Raise(ref _highestWatermark, watermark);
}
