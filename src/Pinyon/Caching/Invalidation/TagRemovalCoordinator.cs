using System.Collections.Concurrent;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Requests;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>
/// Removes tags from one or more groups of a healthy cluster, and returns after one round trip. This class is
/// thread-safe.
/// </summary>
/// <remarks>
/// A member that receives no commit repeats the removal, which can also remove a later write. So use this class only
/// for entries that can be computed again.
/// </remarks>
/// <param name="group">The first group of each removal.</param>
/// <param name="broadcaster">The broadcaster of that group.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks and tasks.</param>
internal sealed class TagRemovalCoordinator(
    LocalGroup group, Broadcaster broadcaster, ViewPublisher views, NodeContext node)
{
    // This is a two-phase commit that cannot abort, so the caller needs only the first phase:
    //
    //   sender                                  every member
    //   prepare ─────────────────────────────►  stops serving its copies, and hides the entries up to its own clock
    //           ◄───────────────── its clock    from now on, requests for entries with those tags wait
    //   the caller returns
    //   commit, with the highest clock ──────►  raises its watermark to that, and lets the requests continue
    //
    // A member's own clock covers all entries that it has. The requests must still wait for the highest one:
    //
    // * A write could otherwise get a version below it, and be removed although it followed the removal.
    // * A factory can begin at a prepared member, and read an old entry at one that is not prepared yet. Its own
    //   version is then above the first member's clock, but below the second one's.
    // * A reader could otherwise miss the entry at its owner, and later find a copy on a member that is not prepared.
    //
    // The second point holds across groups too, so a page and the entries from which it was built are removed together.
    //
    // The requests wait at their owner. Waiting at the caller would need a third round, and would delay unrelated keys.
    // A removal for a database transaction is not announced before that transaction's commit, which may take long or be
    // rolled back.

    /// <summary>
    /// How long removals avoid this class after one that was not confirmed, in milliseconds. The cause often lasts, and
    /// may be a member that delays removals because it cannot sweep them fast enough.
    /// </summary>
    private const int PauseAfterRefusal = 1000;

    private static readonly TimeSpan PrepareTimeout = TimeSpan.FromMilliseconds(PreparedRemoval.MaxWait);

    /// <summary>How long a commit is sent again, which is less than a member waits for it.</summary>
    private static readonly TimeSpan CommitTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan CommitRetryDelay = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<string, TagRemovalBatcher> _batchersByGroups = new(StringComparer.Ordinal);
    private long _pausedUntil;

    /// <summary>
    /// Removes the entries that have any of the tags, if all members and clients are up and confirm, and no member has
    /// another member list.
    /// </summary>
    /// <param name="tags">The tags.</param>
    /// <param name="furtherGroups">The other groups of this node from which the tags are removed.</param>
    /// <returns>False if the removal may be incomplete. The caller must then use a <see cref="Broadcaster"/>.</returns>
    public async Task<bool> TryRemoveAsync(string[] tags, LocalGroup[] furtherGroups)
    {
        bool fitsOneRequest = tags.Length is > 0 and <= TagRemovalBatcher.MaxBatchTags
            && furtherGroups.Length <= RemovalStep.MaxFurtherGroups;
        if (!fitsOneRequest) return false;

        CacheKey[] keys = Array.ConvertAll(tags, static tag => ItemMapper.ToTagItem(tag).Key);
        if (Array.Exists(keys, static key => RemovalAnnouncer.ConcernsAllEntries(PeerOperation.RemoveTag, key)))
        {
            return false;
        }

        string[] names = Array.ConvertAll(furtherGroups, static each => each.Name);
        TagRemovalBatcher batcher =
            _batchersByGroups.GetOrAdd(string.Join('\n', names), static (_, time) => new(time), node.TimeProvider);
        return await batcher.TryRemoveAsync(
            Array.ConvertAll(keys, static key => StableHash.Of(key.Bytes.Span)),
            furtherTags => TryRunAsync(keys[0], furtherTags, [group, .. furtherGroups], names),
            views.OldViewTimeout,
            CancellationToken.None);
    }

    /// <inheritdoc cref="TagRemovalBatcher.AllowOverlap"/>
    public void AllowOverlap()
    {
        foreach (TagRemovalBatcher batcher in _batchersByGroups.Values) batcher.AllowOverlap();
    }

    private bool IsHealthy(IReadOnlyList<MemberLink> links, LocalGroup[] groups) => views.LocalState.StartGate.IsOpen
        && node.Time.Now >= Volatile.Read(ref _pausedUntil)
        && !(node.IsClient && links.Count == 0)
        && links.All(static link => link.State is LinkState.Open)
        && !Array.Exists(groups, static each => each.Invalidator.Pruner.IsLagging)
        && !broadcaster.FindUnlistedOwners().Any();

    private async Task<bool> TryRunAsync(CacheKey tag, ulong[] furtherTags, LocalGroup[] groups, string[] furtherGroups)
    {
        IReadOnlyList<MemberLink> links = views.CurrentAndDepartingLinks;
        if (!IsHealthy(links, groups) || !group.Invalidator.BroadcastPermits.TryReserve(1)) return false;

        using RequestMeasurement? watch = node.Meter.StartRequest(PeerOperation.RemoveTag, group.Name);
        ulong now = node.Clock.Next();
        var step = new RemovalStep(now ^ StableHash.OfName(views.Current.Self.Name), furtherTags, furtherGroups);
        ulong notAfter = HybridClock.Add(now, PrepareTimeout);
        var header = new PeerHeader(views.Current.RingChecksum, now, IsRedirected: false, notAfter);
        var request = new PeerRequest(PeerOperation.PrepareRemoval, group.Name, header, [new(tag) { Detail = step }]);
        var participant = new TagRemovalParticipant(groups, views, node);
        long startedAt = node.Time.Now;
        bool isPrepared;
        Task commit;
        try
        {
            isPrepared = await PrepareAsync(participant, links, request);
        }
        finally
        {
            node.Tasks.Observe(commit = CommitAsync(participant, links, request));
        }

        // After a slow first phase, the members may soon stop letting requests wait.
        if (isPrepared && node.Time.Now - startedAt > PreparedRemoval.MaxWait / 2) await commit;
        if (!isPrepared) Volatile.Write(ref _pausedUntil, node.Time.Now + PauseAfterRefusal);
        if (watch is not null) watch.Result = RequestMeasurement.Done;
        return isPrepared;
    }

    private async Task<bool> PrepareAsync(
        TagRemovalParticipant participant, IReadOnlyList<MemberLink> links, PeerRequest request)
    {
        Task<bool> local = participant.PrepareAsync(request).AsTask();

        // Handle the replies where they arrive. Only the last one wakes a thread, to resume this method's caller.
        InlineContext.Enter();
        bool[] areConfirmed = await new RemovalAnnouncer(group, views, node).WhenAllAsync(links, TrySendAsync);
        return await local
            && !areConfirmed.Contains(false)
            && views.Current.RingChecksum == request.Header.RingChecksum;

        async Task<bool> TrySendAsync(MemberLink link)
        {
            try
            {
                PeerReply reply = await link.SendAsync(request, PrepareTimeout, node.Tasks.Stopping);
                return reply.Results is [{ Status: PeerStatus.Ok }];
            }
            catch (PeerException)
            {
                return false;
            }
        }
    }

    // Ends the permit of the removal. Every reply to the first phase has advanced this node's clock to its sender's.
    private async Task CommitAsync(
        TagRemovalParticipant participant, IReadOnlyList<MemberLink> links, PeerRequest first)
    {
        ulong watermark = node.Clock.Next();
        PeerItem item = first.Items[0];
        PeerRequest request = first with
        {
            Operation = PeerOperation.CommitRemoval,
            Header = first.Header with { Clock = watermark },
            Items = [item with { Detail = (RemovalStep)item.Detail! with { Watermark = watermark } }],
        };
        var deadline = Deadline.After(CommitTimeout, node.TimeProvider);
        try
        {
            participant.Commit(request);
            InlineContext.Enter();
            await Task.WhenAll(links.Select(SendAsync));
        }
        finally
        {
            group.Invalidator.BroadcastPermits.Release(1);
        }

        async Task SendAsync(MemberLink link)
        {
            while (!await link.TrySendAsync(request, views.OldViewTimeout))
            {
                if (link.IsClosed || link.RefusesConnections || deadline.Remaining < CommitRetryDelay) return;
                await Task.Delay(CommitRetryDelay, node.TimeProvider, node.Tasks.Stopping);
            }
        }
    }
}
