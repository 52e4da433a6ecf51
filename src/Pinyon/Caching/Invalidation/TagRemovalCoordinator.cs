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
/// A removal whose sender fails is repeated, which can also remove a later write. So use this class only for entries
/// that can be computed again.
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
    //   prepare ─────────────────────────────►  stops serving its copies, and raises its watermark to its own clock
    //           ◄───────────────── its clock    from now on, requests for entries with those tags wait
    //   the caller returns
    //   commit, with the highest clock ──────►  raises its watermark to that, and lets the requests continue
    //
    // A member's own watermark hides all entries that it has. The requests must still wait for the highest one:
    //
    // * A write could otherwise get a version below it, and be removed although it followed the removal.
    // * A factory can begin at a prepared member, and read an old entry at one that is not prepared yet. Its own version
    //   is then above the first member's clock, but below the second one's.
    // * A reader could otherwise miss the entry at its owner, and later find a copy on a member that is not prepared.
    //
    // The second point holds across groups too, so a page and the entries from which it was built are removed together.

    private readonly ConcurrentDictionary<string, TagRemovalBatcher> _batchersByGroups = new(StringComparer.Ordinal);

    /// <summary>Removes the entries that have any of the tags, if all members are up and have one member list.</summary>
    /// <param name="tags">The tags.</param>
    /// <param name="furtherGroups">The other groups of this node from which the tags are removed.</param>
    /// <returns>False if the removal may be incomplete. The caller must then use a <see cref="Broadcaster"/>.</returns>
    public async Task<bool> TryRemoveAsync(string[] tags, LocalGroup[] furtherGroups)
    {
        bool fitsOneRequest = tags.Length is > 0 and <= TagRemovalBatcher.MaxBatchTags
            && furtherGroups.Length <= RemovalStep.MaxFurtherGroups;
        if (!fitsOneRequest || !IsHealthy()) return false;

        CacheKey[] keys = Array.ConvertAll(tags, static tag => ItemMapper.ToTagItem(tag).Key);
        if (Array.Exists(keys, static key => RemovalAnnouncer.ConcernsAllEntries(PeerOperation.RemoveTag, key)))
        {
            return false;
        }

        using RequestMeasurement? watch = node.Meter.StartRequest(PeerOperation.RemoveTag, group.Name);
        string[] names = Array.ConvertAll(furtherGroups, static each => each.Name);
        TagRemovalBatcher batcher =
            _batchersByGroups.GetOrAdd(string.Join('\n', names), static (_, time) => new(time), node.TimeProvider);
        bool isRemoved = await batcher.TryRemoveAsync(
            Array.ConvertAll(keys, static key => StableHash.Of(key.Bytes.Span)),
            furtherTags => TryRunAsync(keys[0], furtherTags, [group, .. furtherGroups], names),
            views.OldViewTimeout,
            CancellationToken.None);
        if (watch is not null) watch.Result = RequestMeasurement.Done;
        return isRemoved;
    }

    private static bool CanPrepare(MemberLink link) =>
        link.State is LinkState.Open && link.Understands(RemovalStep.ProtocolVersion);

    private bool IsHealthy() => views.LocalState.StartGate.IsOpen
        && !(node.IsClient && views.Current.Links.IsEmpty)
        && views.Current.Links.All(CanPrepare)
        && !broadcaster.FindUnlistedOwners().Any();

    private async Task<bool> TryRunAsync(CacheKey tag, ulong[] furtherTags, LocalGroup[] groups, string[] furtherGroups)
    {
        MemoryBudget permits = group.Invalidator.BroadcastPermits;
        if (!IsHealthy() || !permits.TryReserve(1)) return false;

        ulong now = node.Clock.Next();
        var step = new RemovalStep(now ^ StableHash.OfName(views.Current.Self.Name), furtherTags, furtherGroups);
        var header = new PeerHeader(views.Current.RingChecksum, now, IsRedirected: false, NotAfter: ulong.MaxValue);
        var request = new PeerRequest(PeerOperation.PrepareRemoval, group.Name, header, [new(tag) { Detail = step }]);
        var participant = new TagRemovalParticipant(groups, views, node);
        IReadOnlyList<MemberLink> links = views.CurrentAndDepartingLinks;
        long startedAt = node.Time.Now;
        bool isPrepared;
        Task commit;
        try
        {
            isPrepared = await PrepareAsync(participant, links, request);
        }
        finally
        {
            node.Tasks.Observe(commit = CommitAsync());
        }

        // After a slow first phase, the members may no longer let requests wait.
        if (isPrepared && node.Time.Now - startedAt > PreparedRemoval.MaxWait / 2) await commit;
        return isPrepared;

        // A member that misses this request repeats the removal, and one that has just joined knows the watermarks of
        // the members that it has connected to. Every reply has advanced this node's clock to its sender's.
        async Task CommitAsync()
        {
            try
            {
                ulong watermark = node.Clock.Next();
                PeerRequest final = request with
                {
                    Operation = PeerOperation.CommitRemoval,
                    Header = header with { Clock = watermark },
                    Items = [new(tag) { Detail = step with { Watermark = watermark } }],
                };
                participant.Commit(final);
                await Task.WhenAll(links.Union(views.Current.Links)
                    .Where(static link => link.Understands(RemovalStep.ProtocolVersion))
                    .Select(link => link.TrySendAsync(final, views.OldViewTimeout)));
            }
            finally
            {
                permits.Release(1);
            }
        }
    }

    private async Task<bool> PrepareAsync(
        TagRemovalParticipant participant, IReadOnlyList<MemberLink> links, PeerRequest request)
    {
        // Begin with this node, so that a removal that it refuses costs no requests.
        if (!links.All(CanPrepare)) return false;
        Task<PeerStatus> local = participant.PrepareAsync(request).AsTask();
        if (local.IsCompleted && await local is not PeerStatus.Ok) return false;

        Deadline deadline = broadcaster.StartRound(request, views.OldViewTimeout);
        ItemOutcome?[] outcomes = await new RemovalAnnouncer(group, views, node).WhenAllAsync(
            links, link => broadcaster.SendAsync(link, request, deadline, node.Tasks.Stopping).AsTask());
        return await local is PeerStatus.Ok
            && Array.TrueForAll(outcomes, static each => each is { Error: null, Result.Status: PeerStatus.Ok })
            && views.Current.RingChecksum == request.Header.RingChecksum;
    }
}
