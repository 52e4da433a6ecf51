using Pinyon.Cluster;
using Pinyon.Cluster.Leases;
using Pinyon.Entries;
using Pinyon.Observation;
using Pinyon.Peers;
using Pinyon.Store;

namespace Pinyon.Copies;

/// <summary>
/// Coordinates near caching for one group in both roles: as a lease holder that caches other members' entries, and as
/// an owner that grants and invalidates near-cache entries.
/// </summary>
internal sealed class GroupCopies : IAsyncDisposable
{
    /// <summary>The divisor of the group's memory that gives the near cache's budget (1/8).</summary>
    private const int CachePart = 8;

    /// <summary>The divisor of the group's memory that gives the budget for tracking lease holders (1/64).</summary>
    private const int TablePart = 64;

    private readonly ViewPublisher _views;
    private readonly NodeContext _node;
    private readonly CopyTable _table;
    private readonly HotKeys _hot;
    private readonly KeyStamps _stamps;
    private readonly Counter _granted = new();

    /// <summary>Creates the group's near cache, tracking table and invalidator.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="budget">
    /// The group's total memory in bytes, from which the near cache and the tracking table take fixed shares.
    /// </param>
    /// <param name="hot">The set of this node's hot keys, which other members may cache.</param>
    /// <param name="floors">The group's invalidation watermarks.</param>
    /// <param name="views">The source of the current cluster view.</param>
    /// <param name="node">The node's shared clocks and counters.</param>
    public GroupCopies(
        string group, long budget, HotKeys hot, EntryFloors floors, ViewPublisher views, NodeContext node)
    {
        _views = views;
        _node = node;
        _hot = hot;
        _stamps = new KeyStamps(floors);
        _table = new CopyTable(TableBytes(budget));
        Cache = new CopyCache(CacheBytes(budget));
        Revoker = new CopyRevoker(group, _table, _stamps, views, node);
    }

    /// <summary>The local cache of entries that other members own.</summary>
    public CopyCache Cache { get; }

    /// <summary>Invalidates this node's entries in other members' near caches.</summary>
    public CopyRevoker Revoker { get; }

    public CopyStatistics Statistics =>
        Cache.Statistics with { Granted = _granted.Value, Revoked = Revoker.Revoked.Value };

    /// <summary>
    /// Returns the bytes of a group's budget that remain after subtracting the near cache and the tracking table.
    /// </summary>
    public static long EntryBytes(long budget) => budget - CacheBytes(budget) - TableBytes(budget);

    /// <summary>
    /// Returns whether a group's budget is large enough to give the near cache the minimum size of a store.
    /// </summary>
    public static bool IsLargeEnough(long budget) => CacheBytes(budget) >= StoreOptions.MinBudgetBytes;

    // The lease holder's side: reading, requesting, storing and invalidating near-cache entries.

    /// <summary>
    /// Reads a key from the near cache. Succeeds only if the entry is cached and this node holds a valid read lease
    /// from <paramref name="owner"/>.
    /// </summary>
    public bool TryRead(ClusterView view, MemberLink owner, in CacheKey key, out PeerResult copy)
    {
        // The read takes effect at this instant. If the process is paused after this line, it still returns a value
        // that was current during the request.
        long now = _node.Time.Now;
        copy = default;
        return owner.Held.Find(view.Ring, now) is { } lease && Cache.TryRead(key.Entry, lease, now, out copy);
    }

    /// <summary>
    /// Adds the near-cache fields to the header of a get, including a lease request if one is due. Call this method
    /// just before sending, because lease and entry lifetimes are measured from now.
    /// </summary>
    public CopyRequest Begin(ClusterView view, MemberLink owner, ref PeerHeader header)
    {
        if (header.Final) return default;
        long now = _node.Time.Now;
        header = header with { Holder = view.Self.Name, AsksLease = owner.Held.IsDue(header.Ring, now) };
        return new CopyRequest(now, Cache.LastRevocation);
    }

    /// <summary>
    /// Creates the change token for an object in an L1 cache. Call this method before reading the cluster view, so that
    /// the token detects any later view change.
    /// </summary>
    public CopyPermit NewPermit(in CacheKey key) => new(key.Hash, _stamps, _views);

    /// <inheritdoc cref="CopyTable.IsWritten"/>
    public bool IsWritten(in CacheKey key) => _table.IsWritten(key.Hash);

    /// <summary>Processes the read lease in a reply, and stores the granted entries in the near cache.</summary>
    /// <returns>
    /// The read lease if an L1 cache sent the request and may retain the entry itself; otherwise null.
    /// </returns>
    public HeldLease? Take(in CopyRequest sent, MemberLink owner, PeerRequest request, PeerReply reply)
    {
        ulong ring = request.Header.Ring;
        if (sent.SentAt == 0 || reply.Lease == 0 || reply.Ring != ring) return null;

        long now = _node.Time.Now;
        var grant = new LeaseGrant(reply.Lease, reply.LeaseTime);
        if (owner.Held.Take(ring, grant, sent.SentAt, now) is not { } lease) return null;
        if (request.Items is [{ IsHot: true }])
        {
            lease.Use(now);
            return reply.Results[0].CopyFor > 0 ? lease : null;
        }

        for (int i = 0; i < reply.Results.Length; i++)
        {
            if (reply.Results[i] is { Status: PeerStatus.Found, CopyFor: > 0 } result)
            {
                Keep(request.Items[i].Key, result, sent, lease, now);
            }
        }

        return null;
    }

    /// <summary>
    /// Handles an invalidation from an owner: invalidates the listed keys in the near cache and in L1, including
    /// replies that are still in flight. A request without keys invalidates everything.
    /// </summary>
    public void Revoke(PeerRequest request)
    {
        _stamps.Raise(request.Items);
        if (request.Items.Length == 0) Cache.RevokeAll();
        for (int i = 0; i < request.Items.Length; i++) Cache.Revoke(request.Items[i].Key.Entry, _node.Time.Now);
    }

    // The owner's side: granting near-cache entries and listing their lease holders.

    /// <summary>
    /// Decides whether the holder of <paramref name="lease"/> may cache <paramref name="key"/> and, if so, registers
    /// the holder. Call this method before reading the value from the store.
    /// </summary>
    /// <remarks>
    /// A read for an L1 cache (<paramref name="isWanted"/>) counts twice in the key's balance, so that after a write
    /// each holder regains the entry with a single read.
    /// </remarks>
    public bool TryGrant(GrantedLease lease, in CacheKey key, bool isWanted)
    {
        long now = _node.Time.Now;
        bool isGranted = lease.NumberAt(now) != 0
            && _table.TryGrant(key.Hash, lease.Mark, isWanted || _hot.Contains(key.Hash), now, isWanted ? 2 : 1);
        if (isGranted) _granted.Add(1);
        return isGranted;
    }

    /// <summary>
    /// Returns the sorted names of the members that have <paramref name="key"/> in their near caches.
    /// </summary>
    public IEnumerable<string> HoldersOf(in CacheKey key)
    {
        long now = _node.Time.Now;
        return _views.Leases.Held(_table.HoldersOf(key.Hash, now), now)
            .Select(lease => lease.Holder)
            .Distinct(StringComparer.Ordinal)
            .Order(StringComparer.Ordinal);
    }

    public void Tick(long now, int maxWork)
    {
        Cache.Tick(now, maxWork);
        _table.Sweep(now);
        _hot.Tick(now);
    }

    public async ValueTask DisposeAsync()
    {
        using CopyCache cache = Cache; // Dispose the near cache last, even if disposing the invalidator throws.
        await Revoker.DisposeAsync();
    }

    private static long CacheBytes(long budget) => budget / CachePart;

    private static long TableBytes(long budget) => budget / TablePart;

    private void Keep(in CacheKey key, in PeerResult result, in CopyRequest sent, HeldLease lease, long now)
    {
        long expiresAt = result.TimeToLive == 0 ? 0 : EntryTimes.SaturatingAdd(sent.SentAt, result.TimeToLive);
        long endsAt = sent.SentAt + Math.Min(result.CopyFor, EntryTimes.CopyLife);
        endsAt = expiresAt == 0 ? endsAt : Math.Min(endsAt, expiresAt);
        if (endsAt > now)
        {
            Cache.Keep(key.Entry, result, new CopyStamp(lease.Id, sent.LastRevocation, expiresAt), endsAt, now);
        }
    }
}
