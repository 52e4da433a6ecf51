using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Invalidation;

/// <summary>
/// Tells all members that a tag or key prefix is about to be removed. Each member then stops serving its cached copies
/// of the affected entries, and retains all other copies. A member can also delay the removal, if removals arrive
/// faster than it can sweep them.
/// </summary>
internal sealed class RemovalAnnouncer(LocalGroup localGroup, ViewPublisher views, NodeContext node)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How long a member that is not down may take to confirm. Otherwise the owners invalidate all its copies.
    /// </summary>
    private static readonly TimeSpan ReplyTimeout = RemovalAnnouncement.Lifetime / 3;

    /// <summary>How long a member may be silent before a second member starts pinging it.</summary>
    private static readonly TimeSpan RelayProbeDelay = TimeSpan.FromMilliseconds(250);

    /// <summary>Returns whether an operation clears or expires the whole group, and so is not announced.</summary>
    public static bool ConcernsAllEntries(PeerOperation operation, CacheKey name) =>
        operation is PeerOperation.Clear || StableHash.Of(name.Bytes.Span) == TagList.ExpiredHash;

    /// <summary>Announces the removal of a prefix, or of a tag and the further tags with the given hashes.</summary>
    /// <remarks>A removal that repeats a prepared one has that one's ID, and so completes it.</remarks>
    /// <returns>The members that have confirmed, or null if the operation concerns all entries.</returns>
    /// <exception cref="CacheException">A member was still delaying the removal at the deadline.</exception>
    public async ValueTask<RemovalAnnouncement?> AnnounceAsync(
        PeerOperation operation,
        CacheKey name,
        ulong[] furtherTags,
        ulong id,
        Deadline deadline,
        CancellationToken cancellationToken)
    {
        if (ConcernsAllEntries(operation, name)) return null;

        ClusterView view = views.Current;
        ulong now = node.Clock.Next();
        var removal = new UpcomingRemoval(id, operation is PeerOperation.RemovePrefix) { FurtherTags = furtherTags };
        var item = new PeerItem(name) { Detail = removal };
        var header = new PeerHeader(view.RingChecksum, now, IsRedirected: false, NotAfter: 0);
        var request = new PeerRequest(PeerOperation.AnnounceRemoval, localGroup.Name, header, [item]);

        // Begin with this node, so that a removal that has to wait here costs no requests.
        string? self = await AnnounceToAsync(link: null);
        string?[] confirmed = [self, .. await WhenAllAsync(view.Links, AnnounceToAsync)];
        ulong[] members = [.. confirmed.OfType<string>().Select(StableHash.OfName)];
        return new RemovalAnnouncement(id, HybridClock.Add(now, RemovalAnnouncement.Lifetime), members);

        // Returns the member's name if it has confirmed.
        async Task<string?> AnnounceToAsync(MemberLink? link)
        {
            string member = (link?.Member ?? view.Self).Name;
            PeerStatus status;
            while ((status = await SendAsync(link, request, cancellationToken)) is PeerStatus.Busy)
            {
                if (deadline.Remaining < RetryDelay) throw CreateBusyException(member);
                await Task.Delay(RetryDelay, node.TimeProvider, cancellationToken);
            }

            return status is PeerStatus.Ok ? member : null;
        }
    }

    /// <summary>Sends the first request of a removal to some members, and returns their replies.</summary>
    public async Task<T[]> WhenAllAsync<T>(IReadOnlyList<MemberLink> links, Func<MemberLink, Task<T>> send)
    {
        Task<T>[] replies = [.. links.Select(send)];
        Task<T[]> all = Task.WhenAll(replies);
        bool isPrompt = await all.CompletesWithinAsync(RelayProbeDelay, node.TimeProvider, node.Tasks.Stopping);
        if (!isPrompt) PrepareRelay(links, replies);
        return await all;
    }

    /// <summary>Records an announcement on this node, and passes it on to this node's clients.</summary>
    public async ValueTask<PeerStatus> HandleAsync(PeerRequest request)
    {
        PeerStatus status = localGroup.Invalidator.Announce(request.Items[0], request.Header.Clock);
        if (status is PeerStatus.Ok) await views.Clients.NotifyCachesAsync(request);
        return status;
    }

    private static CacheException CreateBusyException(string member) => new(
        CacheFailure.Busy,
        $"Tags or prefixes are being removed faster than {member} can sweep them. Nothing was removed; retry later.");

    // The broadcast is relayed to a member that is down. Lets the likely relay find out together with this node, and
    // not afterwards, whether the silent members are down.
    private void PrepareRelay(IReadOnlyList<MemberLink> links, Task[] replies)
    {
        MemberLink[] silent = [.. links.Where((_, index) => !replies[index].IsCompleted)];
        MemberLink? relay = links.Except(silent).FirstOrDefault(static link => link.State is LinkState.Open);
        if (silent.Length > 0 && relay is not null) node.Tasks.Observe(relay.RequestProbesAsync(silent));
    }

    private async ValueTask<PeerStatus> SendAsync(
        MemberLink? link, PeerRequest request, CancellationToken cancellationToken)
    {
        if (link is null) return await HandleAsync(request);
        if (link.State is LinkState.Down) return PeerStatus.NotFound;
        try
        {
            return (await link.SendAsync(request, ReplyTimeout, cancellationToken)).Results[0].Status;
        }
        catch (PeerException)
        {
            return PeerStatus.NotFound;
        }
    }
}
