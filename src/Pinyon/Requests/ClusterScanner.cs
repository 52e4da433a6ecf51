using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Requests;

/// <summary>
/// Lists, counts and exports a group's entries across the cluster, by querying each member for the keys that it owns.
/// </summary>
internal sealed class ClusterScanner(RequestRouter router, ViewPublisher views, NodeContext node)
{
    // A scan visits the members in name order, and its cursor names the member to ask next. If that member has left,
    // the scan continues with the member after it. Each member lists only the keys that it owns, not its replicas, so
    // no key is listed twice as long as the members agree on the owners.

    private const int EnumerationPageSize = 1_000;

    private static readonly PeerScanPage EmptyPage = new(NextCursor: 0, Count: 0, Keys: []);

    private readonly LocalGroup _localGroup = router.LocalGroup;

    /// <summary>Returns the next page of keys from the member that <paramref name="cursor"/> points to.</summary>
    /// <exception cref="CacheException">That member did not reply.</exception>
    public async ValueTask<ScanPage> ListAsync(
        ScanCursor cursor, int count, KeyPattern pattern, CancellationToken cancellationToken)
    {
        (PeerScanPage page, ScanCursor next) =
            await ScanAsync(cursor, count, pattern, returnsEntries: false, cancellationToken);
        return new ScanPage([.. page.Keys.Select(key => new CacheKey(key))], next);
    }

    /// <summary>Returns the next page of entries from the member that <paramref name="cursor"/> points to.</summary>
    /// <exception cref="CacheException">That member did not reply.</exception>
    public async ValueTask<EntryScanPage> ExportAsync(
        ScanCursor cursor, int count, KeyPattern pattern, CancellationToken cancellationToken)
    {
        (PeerScanPage page, ScanCursor next) =
            await ScanAsync(cursor, count, pattern, returnsEntries: true, cancellationToken);
        return new EntryScanPage(page.Entries.Select(ItemMapper.ToExportedEntry).ToArray(), next);
    }

    private async ValueTask<(PeerScanPage Page, ScanCursor Next)> ScanAsync(
        ScanCursor cursor, int count, KeyPattern pattern, bool returnsEntries, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        await node.StartGate.WaitAsync(cancellationToken);
        ClusterView view = views.Current;
        int memberIndex = FindMemberIndex(view, cursor.Member);
        if (memberIndex == view.Members.Length) return (EmptyPage, default);

        Member member = view.Members[memberIndex];
        ulong position = member.Name == cursor.Member ? cursor.Position : 0;
        var scan = new PeerScan(position, count, pattern.Bytes) { ReturnsEntries = returnsEntries };
        PeerScanPage page = await FetchPageAsync(view, member, scan, router.CreateDeadline(), cancellationToken);

        bool isMemberDone = page.NextCursor == 0;
        bool isLastMember = memberIndex == view.Members.Length - 1;
        ScanCursor next = default;
        if (!isMemberDone)
        {
            next = new ScanCursor(member.Name, page.NextCursor);
        }
        else if (!isLastMember)
        {
            next = new ScanCursor(view.Members[memberIndex + 1].Name, 0);
        }

        return (page, next);
    }

    /// <summary>
    /// Enumerates all keys that match <paramref name="pattern"/>, page by page. A key may be returned twice.
    /// </summary>
    public async IAsyncEnumerable<CacheKey> ListAllAsync(
        KeyPattern pattern, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        ScanPage page = new([], default);
        do
        {
            page = await ListAsync(page.Next, EnumerationPageSize, pattern, cancellationToken);
            foreach (CacheKey key in page.Keys) yield return key;
        }
        while (!page.IsLast);
    }

    /// <summary>Counts the keys of all members in parallel, and returns the sum.</summary>
    /// <exception cref="CacheException">A member did not reply, or counting exceeded the request timeout.</exception>
    public async ValueTask<long> CountAsync(CancellationToken cancellationToken)
    {
        await node.StartGate.WaitAsync(cancellationToken);
        ClusterView view = views.Current;
        Deadline deadline = router.CreateDeadline();
        long[] counts = await Task.WhenAll(view.Members.Select(CountMemberAsync));
        return counts.Sum();

        async Task<long> CountMemberAsync(Member member)
        {
            long count = 0;
            ulong position = 0;
            do
            {
                var scan = new PeerScan(position, LocalKeyScanner.MaxCountedPerPage, CountOnly: true);
                PeerScanPage page = await FetchPageAsync(view, member, scan, deadline, cancellationToken);
                count += page.Count;
                position = page.NextCursor;
            }
            while (position != 0);

            return count;
        }
    }

    private async ValueTask<PeerScanPage> FetchPageAsync(
        ClusterView view, Member member, PeerScan scan, Deadline deadline, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (view.FindLink(member.Name) is not { } link)
        {
            if (deadline.Remaining == default) throw new CacheException(CacheFailure.TimedOut, "The scan timed out.");
            // Yield between pages, so that a long scan of local keys does not monopolize the thread.
            await Task.Yield();
            return _localGroup.KeyScanner.ScanNextPage(view, scan);
        }

        var header = new PeerHeader(view.RingChecksum, node.Clock.Now, IsFinal: false, NotAfter: 0);
        var item = new PeerItem { Scan = scan };
        ItemOutcome outcome;
        try
        {
            var request = new PeerRequest(PeerOperation.Scan, _localGroup.Name, header, [item]);
            PeerReply? reply = await link.SendUnlessLeftAsync(request, deadline, cancellationToken);
            if (reply is null) return EmptyPage;
            outcome = FailureMapper.ResolveStatus(FailureMapper.ToOutcome(reply.Results[0], PeerOperation.Scan, item));
        }
        catch (PeerException exception)
        {
            throw FailureMapper.ToException(exception, PeerOperation.Scan, item);
        }

        // Accept the page only if it is the last one or its cursor has advanced, so that a faulty member cannot make
        // the scan loop forever.
        return outcome switch
        {
            { Error: { } error } => throw error,
            { Result.Page: { } page } when page.NextCursor == 0 || page.NextCursor > scan.Cursor => page,
            _ => throw new CacheException(
                CacheFailure.InvalidReply, $"{member.Name} sent a scan page that is missing or does not advance."),
        };
    }

    /// <summary>
    /// Returns the index of the first member whose name sorts at or after <paramref name="name"/>, or the member count
    /// if there is none.
    /// </summary>
    private static int FindMemberIndex(ClusterView view, string? name)
    {
        int memberIndex = 0;
        while (memberIndex < view.Members.Length && string.CompareOrdinal(view.Members[memberIndex].Name, name) < 0)
        {
            memberIndex++;
        }

        return memberIndex;
    }
}
