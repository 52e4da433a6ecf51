using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Groups.Calls;
using Pinyon.Groups.Owned;
using Pinyon.Peers;
using Pinyon.Peers.Details;

namespace Pinyon.Groups;

/// <summary>
/// Lists and counts the keys of a group across the cluster, by querying each member for the keys that it owns.
/// </summary>
internal sealed class ScanCalls(GroupCaller caller, ViewPublisher views, NodeContext node)
{
    // Each member lists only the keys that it owns in its own view, so replicas do not cause duplicates while the
    // members agree. Members are scanned in name order, and the cursor names the next member. If that member has left,
    // the scan continues with the member after it.

    private const int PageOfAll = 1_000;

    private readonly GroupOwner _owner = caller.Owner;

    /// <summary>Returns the next page of keys from the member that <paramref name="cursor"/> points to.</summary>
    /// <exception cref="CacheException">That member did not reply.</exception>
    public async ValueTask<ScanPage> ListAsync(
        ScanCursor cursor, int count, KeyPattern pattern, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(count);
        ClusterView view = views.Current;
        int place = PlaceOf(view, cursor.Member);
        if (place == view.Members.Length) return new ScanPage([], default);

        Member member = view.Members[place];
        ulong position = member.Name == cursor.Member ? cursor.Position : 0;
        var scan = new PeerScan(position, count, pattern.Bytes);
        PeerPage page = await AskAsync(view, member, scan, caller.NewDeadline(), cancellationToken);

        bool isMemberDone = page.Next == 0;
        bool isLastMember = place == view.Members.Length - 1;
        ScanCursor next = default;
        if (!isMemberDone)
        {
            next = new ScanCursor(member.Name, page.Next);
        }
        else if (!isLastMember)
        {
            next = new ScanCursor(view.Members[place + 1].Name, 0);
        }

        return new ScanPage([.. page.Keys.Select(key => new CacheKey(key))], next);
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
            page = await ListAsync(page.Next, PageOfAll, pattern, cancellationToken);
            foreach (CacheKey key in page.Keys) yield return key;
        }
        while (!page.IsLast);
    }

    /// <summary>Counts the keys of all members in parallel, and returns the sum.</summary>
    /// <exception cref="CacheException">A member did not reply, or counting exceeded the request timeout.</exception>
    public async ValueTask<long> CountAsync(CancellationToken cancellationToken)
    {
        ClusterView view = views.Current;
        Deadline deadline = caller.NewDeadline();
        long[] counts = await Task.WhenAll(view.Members.Select(CountAtAsync));
        return counts.Sum();

        async Task<long> CountAtAsync(Member member)
        {
            long count = 0;
            ulong position = 0;
            do
            {
                var scan = new PeerScan(position, KeyScan.MostCounted, CountsOnly: true);
                PeerPage page = await AskAsync(view, member, scan, deadline, cancellationToken);
                count += page.Count;
                position = page.Next;
            }
            while (position != 0);

            return count;
        }
    }

    private async ValueTask<PeerPage> AskAsync(
        ClusterView view, Member member, PeerScan scan, Deadline deadline, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (view.Find(member.Name) is not { } link)
        {
            if (deadline.Remaining == default) throw new CacheException(CacheFailure.TimedOut, "The scan timed out.");
            // Yield between pages, so that a long scan of local keys does not monopolize the thread.
            await Task.Yield();
            return _owner.Keys.Step(view, scan);
        }

        var header = new PeerHeader(view.Ring, node.Clock.Now, Final: false, NotAfter: 0);
        var item = new PeerItem { Scan = scan };
        Answer answer;
        try
        {
            PeerReply reply = await link.AskAsync(
                new PeerRequest(PeerOperation.Scan, _owner.Name, header, [item]),
                deadline.Remaining,
                cancellationToken);
            answer = Failures.Settle(Failures.Take(reply.Results[0], PeerOperation.Scan, item));
        }
        catch (PeerException exception)
        {
            throw Failures.From(exception, PeerOperation.Scan, item);
        }

        // Require the position to increase, so that a faulty member cannot make the scan loop forever.
        return answer switch
        {
            { Error: { } error } => throw error,
            { Result.Page: { } page } when page.Next == 0 || page.Next > scan.Position => page,
            _ => throw new CacheException(
                CacheFailure.BrokenAnswer, $"{member.Name} sent a scan page that is missing or does not advance."),
        };
    }

    /// <summary>
    /// Returns the index of the first member whose name sorts at or after <paramref name="name"/>, or the member count
    /// if there is none.
    /// </summary>
    private static int PlaceOf(ClusterView view, string? name)
    {
        int place = 0;
        while (place < view.Members.Length && string.CompareOrdinal(view.Members[place].Name, name) < 0) place++;
        return place;
    }
}
