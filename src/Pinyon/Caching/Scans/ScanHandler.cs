using System.Text;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Placement;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Scans;

/// <summary>Answers a group's scan requests for the slots that this node serves. See <c>ClusterScanner</c>.</summary>
internal sealed class ScanHandler(LocalKeyScanner scanner, KeyCounter counter, ViewPublisher views, NodeContext node)
{
    /// <summary>The steps in which a count may remove expired entries on a shared thread.</summary>
    private const int MaxBriefExpirationSteps = 1_000;

    /// <summary>Returns a page, or a redirect or refusal if this node does not serve the request's key.</summary>
    public async ValueTask<PeerResult> HandleAsync(PeerRequest request, Deadline deadline, CancellationToken token)
    {
        if (request.Header.FallbackRank > 0) await FallbackWritePolicy.ProbePredecessorsAsync(views.Current, request);
        PeerItem item = request.Items[0];
        while (true)
        {
            ClusterView view = views.Current;
            if (!view.IsServing(item.Key.Slot)) return FallbackWritePolicy.CreateRefusal(view, request, item.Key.Slot);

            // A page is bounded, but can take tens of milliseconds. A short one costs less than a change of threads.
            PeerScanPage page;
            try
            {
                page = ScanServedSlots(view, item.Scan!, TryScanBriefly)
                    ?? await node.Workers.RunAsync(_ => ScanServedSlots(view, item.Scan!, ScanPage)!, deadline, token);
            }
            catch (TimeoutException)
            {
                return new PeerResult(PeerStatus.Busy);
            }

            // The entries of a slot that has moved meanwhile may have been dropped.
            if (views.Current.ServedSlots.Equals(view.ServedSlots)) return new(PeerStatus.Ok) { Page = page };
        }
    }

    /// <summary>Returns the keys of one data type that this node serves, in pages that can be empty.</summary>
    public IEnumerable<IReadOnlyList<ReadOnlyMemory<byte>>> ListKeys(EntryType type, int pageSize)
    {
        ulong cursor = 0;
        do
        {
            var scan = new PeerScan(cursor, pageSize) { Type = type };
            PeerScanPage page = ScanServedSlots(views.Current, scan, ScanPage)!;
            cursor = page.NextCursor;
            yield return page.Keys;
        }
        while (cursor != 0);
    }

    private PeerScanPage? TryScanBriefly(PeerScan scan) =>
        counter.TryCount(scan, MaxBriefExpirationSteps) ?? scanner.TryScanBriefly(scan);

    private PeerScanPage ScanPage(PeerScan scan) =>
        counter.TryCount(scan, LocalKeyScanner.MaxCountedPerPage) ?? scanner.ScanNextPage(scan);

    private PeerScanPage? ScanServedSlots(ClusterView view, PeerScan scan, Func<PeerScan, PeerScanPage?> getPage)
    {
        SlotSet slots = scan.Slots & view.ServedSlots;
        ulong hash = GetOwnershipHash(view.Self.Name, slots);
        bool isCursorValid = scan.OwnershipHash == 0 || scan.OwnershipHash == hash;
        PeerScanPage? page = getPage(scan with { Slots = slots, Cursor = isCursorValid ? scan.Cursor : 0 });
        if (page is null) return null;
        return page with
        {
            OwnershipHash = hash,
            SkippedSlots = scan.Slots - slots,
            IsFromFallback = !(slots & view.FallbackSlots).IsEmpty,
        };
    }

    private ulong GetOwnershipHash(string name, SlotSet slots)
    {
        ulong process = StableHash.Of(Encoding.UTF8.GetBytes($"{node.RunId:x} {name}"));
        return (process ^ slots.Checksum) | 1;
    }
}
