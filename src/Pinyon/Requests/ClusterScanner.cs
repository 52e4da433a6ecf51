using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Routing;

namespace Pinyon.Requests;

/// <summary>
/// Lists, counts and exports a group's entries across the cluster, by querying each member for the keys that it owns.
/// </summary>
internal sealed class ClusterScanner(RequestRouter router, ViewPublisher views, NodeContext node)
{
    // A scan visits the members in name order, and its cursor names the member to ask next. If that member has left,
    // the scan continues with the member after it. Each member lists only the keys that it owns, not its replicas, so
    // no key is listed twice as long as the members agree on the owners.
    //
    // If the next owner is down, the scan visits all members once more. Each member lists its keys in the slots for
    // which it is that owner's fallback node. The scan thus returns the keys that reads would find:
    //
    //   a ──► b is down ──► b's slots on a ──► b's slots on c ──► c
    //
    // A cursor only ever moves forward, so a scan ends even if it runs through nodes that disagree on who is down.

    private const int EnumerationPageSize = 1_000;

    private static readonly PeerScanPage EmptyPage = new(NextCursor: 0, Count: 0, Keys: []);

    private readonly LocalGroup _localGroup = router.LocalGroup;

    /// <summary>Returns the next page of keys from the member that <paramref name="cursor"/> points to.</summary>
    /// <exception cref="CacheException">That member is up, but did not reply.</exception>
    public async ValueTask<ScanPage> ListAsync(
        ScanCursor cursor, int count, KeyPattern pattern, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        var scan = new PeerScan(Cursor: 0, count, pattern.Bytes);
        (PeerScanPage page, ScanCursor next) = await ScanAsync(cursor, scan, cancellationToken);
        // Omit the empty key of a Redis client, because no method of CacheGroup accepts it.
        return new ScanPage([.. page.Keys.Where(key => !key.IsEmpty).Select(key => new CacheKey(key))], next);
    }

    /// <summary>Returns the next page of entries from the member that <paramref name="cursor"/> points to.</summary>
    /// <exception cref="CacheException">That member is up, but did not reply.</exception>
    public async ValueTask<EntryScanPage> ExportAsync(
        ScanCursor cursor, int count, KeyPattern pattern, bool includesCollections, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        var scan = new PeerScan(Cursor: 0, count, pattern.Bytes) { ReturnsEntries = true };
        (PeerScanPage page, ScanCursor next) = await ScanAsync(cursor, scan, cancellationToken);
        var entries = page.Entries.Where(entry => includesCollections || entry.Type is EntryType.String);
        return new EntryScanPage(entries.Select(ItemMapper.ToExportedEntry).ToArray(), next)
        {
            IsFromFallback = page.IsFromFallback,
        };
    }

    /// <summary>Runs <paramref name="scan"/> at the member and position of <paramref name="cursor"/>.</summary>
    /// <exception cref="CacheException">That member is up, but did not reply.</exception>
    public async ValueTask<(PeerScanPage Page, ScanCursor Next)> ScanAsync(
        ScanCursor cursor, PeerScan scan, CancellationToken cancellationToken)
    {
        await node.StartGate.WaitAsync(cancellationToken);
        ClusterView view = views.Current;
        int memberIndex = FindMemberIndex(view, cursor.Member);
        if (memberIndex == view.Members.Length) return (EmptyPage, default);

        Member member = view.Members[memberIndex];
        if (member.Name != cursor.Member) cursor = new ScanCursor(member.Name, 0);
        scan = scan with { Cursor = cursor.Position };
        if (cursor.FallbackNode is { } fallbackNode)
        {
            return await ScanFallbackNodeAsync(view, memberIndex, fallbackNode, scan, cancellationToken);
        }

        Deadline deadline = router.CreateDeadline();
        if (await FetchPageAsync(view, member, scan, fallbackSlots: null, deadline, cancellationToken) is not { } page)
        {
            await ProbeMembersAsync(view, cancellationToken);
            return (EmptyPage, new ScanCursor(member.Name, 0) { FallbackNode = view.Members[0].Name });
        }

        return (page, page.NextCursor != 0 ? new ScanCursor(member.Name, page.NextCursor) : After(view, memberIndex));
    }

    /// <summary>Returns the next page of the keys that one fallback node has for an owner that is down.</summary>
    private async ValueTask<(PeerScanPage Page, ScanCursor Next)> ScanFallbackNodeAsync(
        ClusterView view, int ownerIndex, string fallbackNode, PeerScan scan, CancellationToken cancellationToken)
    {
        int index = FindMemberIndex(view, fallbackNode);
        if (index == view.Members.Length) return (EmptyPage, After(view, ownerIndex));

        Member member = view.Members[index];
        if (member.Name != fallbackNode) scan = scan with { Cursor = 0 };
        SlotSet slots = SelectFallbackSlots(view, view.Slots.SlotsAtRank(ownerIndex, rank: 0), index);
        PeerScanPage page = await FetchPageAsync(view, member, scan, slots, router.CreateDeadline(), cancellationToken)
            ?? EmptyPage with { IsFromFallback = true };

        if (page.NextCursor == 0) index++;
        if (index == view.Members.Length) return (page, After(view, ownerIndex));

        var next = new ScanCursor(view.Members[ownerIndex].Name, page.NextCursor);
        return (page, next with { FallbackNode = view.Members[index].Name });
    }

    /// <summary>Returns the cursor of the member after the given one, or the end of the scan.</summary>
    private static ScanCursor After(ClusterView view, int memberIndex) =>
        memberIndex + 1 < view.Members.Length ? new ScanCursor(view.Members[memberIndex + 1].Name, 0) : default;

    /// <summary>Pings the members, so that no slots are assigned to a fallback node that is down too.</summary>
    private static Task<bool[]> ProbeMembersAsync(ClusterView view, CancellationToken cancellationToken) => Task
        .WhenAll(view.Links
            .Where(link => link is { Member.Weight: > 0, State: not LinkState.Down })
            .Select(link => link.ProbeAsync()))
        .WaitAsync(cancellationToken);

    /// <summary>Returns those of <paramref name="slots"/> for which a member is the fallback node now.</summary>
    /// <exception cref="CacheException">One of the slots has no reachable fallback node.</exception>
    private static SlotSet SelectFallbackSlots(ClusterView view, SlotSet slots, int memberIndex) =>
        slots.Where(slot => view.FindFallbackRank(slot) is > 0 and var rank
            ? GetServingMember(view, slot, rank) == view.Members[memberIndex].Name
            : throw new CacheException(
                CacheFailure.OwnerUnreachable,
                $"{view.GetAssignedOwner(slot).Name} is unreachable, and so are the fallback nodes of its keys."));

    // The member that has taken a slot over is usually, but not always, the first fallback node that is not down.
    private static string GetServingMember(ClusterView view, int slot, int fallbackRank) =>
        view.ChooseTarget(slot, out MemberLink? link) > 0
            ? (link?.Member ?? view.Self).Name
            : view.Members[view.Slots.MemberAt(slot, fallbackRank)].Name;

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
    /// <param name="isIncluded">Selects the members whose keys are added up.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <exception cref="CacheException">
    /// A member is up but did not reply, a fallback node failed during the count, or counting timed out.
    /// </exception>
    public async ValueTask<long> CountAsync(Func<Member, bool> isIncluded, CancellationToken cancellationToken)
    {
        await node.StartGate.WaitAsync(cancellationToken);
        ClusterView view = views.Current;
        long?[] counts =
            await Task.WhenAll(view.Members.Select(member => CountMemberAsync(member, fallbackSlots: null)));
        SlotSet downSlots = SlotSet.Empty;
        for (int index = 0; index < counts.Length; index++)
        {
            if (counts[index] is null) downSlots |= view.Slots.SlotsAtRank(index, rank: 0);
        }

        long?[] fallbackCounts = await Task.WhenAll(view.Members.Select(
            (member, index) => CountMemberAsync(member, SelectFallbackSlots(view, downSlots, index))));
        if (fallbackCounts.Contains(null))
        {
            throw new CacheException(CacheFailure.OwnerUnreachable, "A second member failed during the count.");
        }

        return Enumerable.Range(0, counts.Length)
            .Where(member => isIncluded(view.Members[member]))
            .Sum(member => (counts[member] ?? 0) + (fallbackCounts[member] ?? 0));

        // Returns null if the member is down.
        async Task<long?> CountMemberAsync(Member member, SlotSet? fallbackSlots)
        {
            Deadline deadline = router.CreateDeadline();
            long count = 0;
            ulong position = 0;
            do
            {
                var scan = new PeerScan(position, LocalKeyScanner.MaxCountedPerPage, CountOnly: true);
                PeerScanPage? page =
                    await FetchPageAsync(view, member, scan, fallbackSlots, deadline, cancellationToken);
                if (page is null) return null;
                count += page.Count;
                position = page.NextCursor;
            }
            while (position != 0);

            return count;
        }
    }

    // Returns a page of the member's own keys or, if fallback slots are given, of its keys in those slots. Returns null
    // if the member is down.
    private async ValueTask<PeerScanPage?> FetchPageAsync(
        ClusterView view,
        Member member,
        PeerScan scan,
        SlotSet? fallbackSlots,
        Deadline deadline,
        CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (fallbackSlots is { IsEmpty: true }) return EmptyPage;
        scan = scan with { FallbackSlots = fallbackSlots };
        if (view.FindLink(member.Name) is not { } link)
        {
            if (deadline.Remaining == default) throw new CacheException(CacheFailure.TimedOut, "The scan timed out.");
            // Yield between pages, so that a long scan of local keys does not monopolize the thread.
            await Task.Yield();
            return _localGroup.KeyScanner.ScanNextPage(view, scan);
        }

        var header = new PeerHeader(view.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        var item = new PeerItem { Scan = scan };
        ItemOutcome outcome;
        try
        {
            var request = new PeerRequest(PeerOperation.Scan, _localGroup.Name, header, [item]);
            PeerReply? reply = await link.SendUnlessDownAsync(request, deadline, cancellationToken);
            if (reply is null) return null;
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
    public static int FindMemberIndex(ClusterView view, string? name)
    {
        int memberIndex = 0;
        while (memberIndex < view.Members.Length && string.CompareOrdinal(view.Members[memberIndex].Name, name) < 0)
        {
            memberIndex++;
        }

        return memberIndex;
    }
}
