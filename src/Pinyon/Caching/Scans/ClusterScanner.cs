using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Requests;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Scans;

/// <summary>
/// Lists, counts and exports a group's entries across the cluster, by querying each member for the keys that it owns.
/// </summary>
internal sealed class ClusterScanner(RequestRouter router, ScanPassCache passes, ViewPublisher views)
{
    // A scan keeps track of slots, not of members, because slots move. Each request lists the slots that remain, and is
    // routed like a request for a key in the first of them, with redirects and failover. The member that gets the
    // request makes one pass over its store for all of those slots that it serves, and its first page lists the rest:
    //
    //   all slots ──► pass on b ──► slots of a and c ──► pass on c ──► slots of a ──► pass on a ──► no slots
    //
    // A position is a key hash, and each process has its own secret hash function. A position is therefore valid only
    // for one process and one set of slots, which the ownership hash of each page identifies. A member that receives a
    // position with another ownership hash starts the pass again. Membership changes thus repeat keys, but skip none.
    //
    // A Redis cursor has no room for a set of slots, so a cursor has only the ID of its pass. A node that does not know
    // the ID asks the members which passes a scan would make now. If slots have moved and none of these passes has the
    // ID, the whole scan starts again.

    private const int EnumerationPageSize = 1_000;

    /// <summary>Requests only the end of a pass, to learn its ownership hash and the slots that remain.</summary>
    private static readonly PeerScan EndOfPass = new(Cursor: ulong.MaxValue, Count: 1, CountOnly: true);

    /// <summary>The pass with which a scan starts. It has all slots that the group's keys can have.</summary>
    public ScanPass FirstPass => field ??= new(
        router.LocalGroup.SlotMapping is { HasOneSlot: true } mapping ? SlotSet.Of([mapping.GroupSlot]) : SlotSet.All);

    /// <summary>Returns one page of the group's keys, from one member. Call it again to scan the cluster.</summary>
    /// <remarks>
    /// A key that exists during the whole scan is returned at least once, even if members join, leave or restart. Such
    /// a change makes the scan repeat keys. Keys that are added or removed meanwhile may or may not be returned.
    /// Scanning does not reset idle timers, except for loaded or tagged entries above 64 KB. The keys of a member that
    /// is down are listed from its fallback nodes.
    /// </remarks>
    /// <param name="cursor"><c>default</c> to start a scan, or <see cref="ScanPage.Next"/> of the last page.</param>
    /// <param name="count">The approximate number of entries to examine: at least 1, and capped at 10,000.</param>
    /// <param name="pattern">The pattern that returned keys must match. The default matches every key.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <exception cref="CacheException">No member returned the page in time. Retry with the same cursor.</exception>
    public async ValueTask<ScanPage> ListAsync(
        ScanCursor cursor, int count, KeyPattern pattern = default, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        var scan = new PeerScan(Cursor: 0, count, pattern.Bytes);
        (PeerScanPage page, ScanCursor next, _) = await ScanAsync(cursor, scan, cancellationToken);
        // Omit the empty key of a Redis client, because no method of CacheGroup accepts it.
        return new ScanPage([.. page.Keys.Where(key => !key.IsEmpty).Select(key => new CacheKey(key))], next);
    }

    /// <summary>
    /// Works like <see cref="ListAsync"/>, but returns entries with their metadata and their values of up to 64 KB. The
    /// page ends early when it reaches <see cref="EntryScanPage.MaxBytes"/>. The call does not count as a read. It
    /// skips collections, such as hashes, unless <paramref name="includesCollections"/> is true.
    /// </summary>
    public async ValueTask<EntryScanPage> ExportAsync(
        ScanCursor cursor, int count, KeyPattern pattern = default, bool includesCollections = false,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        var scan = new PeerScan(Cursor: 0, count, pattern.Bytes) { ReturnsEntries = true };
        (PeerScanPage page, ScanCursor next, _) = await ScanAsync(cursor, scan, cancellationToken);
        var entries = page.Entries.Where(entry => includesCollections || entry.Type is EntryType.String);
        return new EntryScanPage(entries.Select(ItemMapper.ToExportedEntry).ToArray(), next)
        {
            IsFromFallback = page.IsFromFallback,
        };
    }

    /// <summary>Runs <paramref name="scan"/> at the pass and position of <paramref name="cursor"/>.</summary>
    /// <returns>The page, the next cursor, and whether the scan has gone back, so that it repeats keys.</returns>
    /// <exception cref="CacheException">No member returned the page in time.</exception>
    public async ValueTask<(PeerScanPage Page, ScanCursor Next, bool RepeatsKeys)> ScanAsync(
        ScanCursor cursor, PeerScan scan, CancellationToken cancellationToken)
    {
        ScanPass? known = cursor == default
            ? FirstPass
            : passes.Find(cursor.PassId) ?? await DiscoverPassAsync(cursor.PassId, cancellationToken);
        ScanPass pass = known ?? FirstPass;
        scan = scan with { Cursor = known is null ? 0 : cursor.Position };

        PeerScanPage page = await FetchPageAsync(pass, scan, cancellationToken);
        ScanPass next = pass.Advance(page);
        return (page, CreateCursor(next, page.NextCursor), known is null || pass.IsRestartedBy(page));
    }

    /// <summary>Returns the cursor for a position in a pass, or the end of the scan if no slots remain.</summary>
    public ScanCursor CreateCursor(ScanPass pass, ulong position) =>
        pass.Slots.IsEmpty ? default : new ScanCursor(passes.Add(pass), position);

    /// <summary>
    /// Enumerates all keys that match <paramref name="pattern"/>, page by page. A key may be returned twice.
    /// </summary>
    public async IAsyncEnumerable<CacheKey> ListAllAsync(
        KeyPattern pattern, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ScanPage page = new([], default);
        do
        {
            CallerContext.LeaveInAsyncMethod();
            page = await ListAsync(page.Next, EnumerationPageSize, pattern, cancellationToken);
            foreach (CacheKey key in page.Keys) yield return key;
        }
        while (!page.IsLast);
    }

    /// <summary>Counts the keys in <paramref name="slots"/>, on all members in parallel.</summary>
    /// <exception cref="CacheException">A page did not arrive in time. Each page has its own timeout.</exception>
    public async ValueTask<long> CountAsync(SlotSet slots, CancellationToken cancellationToken)
    {
        ClusterView view = views.Current;
        slots &= FirstPass.Slots;
        long[] counts = await Task.WhenAll(view.Members.Select((_, member) =>
            CountSequentiallyAsync(slots & view.Slots.SlotsAtRank(member, rank: 0), cancellationToken)));
        return counts.Sum();
    }

    private async Task<long> CountSequentiallyAsync(SlotSet slots, CancellationToken cancellationToken)
    {
        var pass = new ScanPass(slots);
        var scan = new PeerScan(Cursor: 0, LocalKeyScanner.MaxCountedPerPage, CountOnly: true);
        long count = 0;
        long countBeforePass = 0;
        while (!pass.Slots.IsEmpty)
        {
            PeerScanPage page = await FetchPageAsync(pass, scan, cancellationToken);
            if (pass.IsRestartedBy(page)) count = countBeforePass;
            count += page.Count;
            if (page.NextCursor == 0) countBeforePass = count;
            pass = pass.Advance(page);
            scan = scan with { Cursor = page.NextCursor };
        }

        return count;
    }

    // Caches all passes that a scan would make now, and returns the one with the given ID, if any.
    private async Task<ScanPass?> DiscoverPassAsync(uint id, CancellationToken cancellationToken)
    {
        ScanPass? found = null;
        ScanPass pass = FirstPass;
        while (!pass.Slots.IsEmpty)
        {
            PeerScanPage page = await FetchPageAsync(pass, EndOfPass, cancellationToken);
            ScanPass started = pass.NarrowTo(page);
            if (passes.Add(pass) == id) found = pass;
            if (passes.Add(started) == id) found = started;
            pass = pass.Advance(page);
        }

        return found;
    }

    private async ValueTask<PeerScanPage> FetchPageAsync(
        ScanPass pass, PeerScan scan, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        int firstSlot = pass.Slots.Slots().First();
        var item = new PeerItem(new CacheKey(KeySlot.CreateKey(firstSlot)))
        {
            Scan = scan with { Slots = pass.Slots, OwnershipHash = pass.OwnershipHash },
        };
        PeerResult result =
            await router.ExecuteAsync(router.CreateRequest(PeerOperation.Scan, [item]), cancellationToken);
        return result.Page is { } received && Advances(received)
            ? received
            : throw new CacheException(
                CacheFailure.InvalidReply, "A member sent a scan page that is missing or does not advance.");

        bool Advances(PeerScanPage page)
        {
            if (page.SkippedSlots.Contains(firstSlot)) return false;
            return page.NextCursor == 0 || page.NextCursor > scan.Cursor || pass.IsRestartedBy(page);
        }
    }
}
