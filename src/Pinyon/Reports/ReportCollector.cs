using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Reports;

/// <summary>Collects the reports of all members, including embedded ones, over the peer port.</summary>
/// <remarks>
/// Callers that arrive during a collection receive its result. However many callers there are, a node therefore runs
/// at most one plain collection and one diagnosis at a time.
/// </remarks>
/// <param name="reporter">Creates this node's own report.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReportCollector(MemberReporter reporter, ViewPublisher views, NodeContext node)
{
    /// <summary>How long to wait for a member's report. A diagnosis also waits for the member's pings.</summary>
    public static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();

    /// <summary>The running collections. The key is true for a diagnosis.</summary>
    private readonly Dictionary<bool, Task<ClusterReport>> _running = [];

    /// <summary>Creates this node's report without contacting other members.</summary>
    public MemberReport CreateLocalReport() => reporter.CreateReport();

    /// <inheritdoc cref="MemberStatus.DescribeState"/>
    public string DescribeState(Member member) => MemberStatus.DescribeState(member, views.Current);

    /// <summary>Divides the slots into equal ranges, and counts each member's assigned slots in each range.</summary>
    public IEnumerable<(Member Member, int[] Counts)> CountAssignedSlots(int rangeCount)
    {
        ClusterView view = views.Current;
        int[][] counts = [.. view.Members.Select(_ => new int[rangeCount])];
        for (int slot = 0; slot < KeySlot.Count; slot++)
        {
            counts[view.Slots.OwnerOf(slot)][slot * rangeCount / KeySlot.Count]++;
        }

        return view.Members.Zip(counts);
    }

    /// <summary>
    /// Asks every member for its report. A member that fails or is slow gets a row with an error, and does not fail
    /// the call.
    /// </summary>
    /// <param name="diagnose">
    /// Whether every member should ping all others, and also report its group settings and open files.
    /// </param>
    /// <param name="cancellationToken">Stops waiting. The collection continues for other callers.</param>
    public Task<ClusterReport> CollectAsync(bool diagnose, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (!_running.TryGetValue(diagnose, out Task<ClusterReport>? collection))
            {
                collection = RunCollectionAsync(diagnose);
                _running[diagnose] = collection;
            }

            return collection.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Asks one other member for its plain report. Returns null if the member fails or is slow.</summary>
    public async Task<MemberReport?> RequestAsync(Member member) =>
        (await AskAsync(member, views.Current, diagnose: false)).Report;

    private async Task<ClusterReport> RunCollectionAsync(bool diagnose)
    {
        await Task.Yield(); // Let the caller register this collection and release the lock.
        try
        {
            // 1. Ask all other members concurrently. In a diagnosis, this node pings them meanwhile.
            ClusterView view = views.Current;
            Member[] others =
                [.. views.Membership.Current.Members.Where(member => member.IsLive && member.Name != view.Self.Name)];
            Task<MemberStatus[]> rows = Task.WhenAll(others.Select(member => AskAsync(member, view, diagnose)));
            IReadOnlyList<string>? unreachable = diagnose ? await reporter.FindUnreachableMembersAsync() : null;
            MemberStatus[] otherRows = await rows;

            // 2. Create this node's report last, so that it includes the failures that the requests have revealed.
            string state = node.IsLeaving ? "leaving" : MemberStatus.DescribeState(view.Self, view);
            if (node.IsClient) state = "client";
            var ownRow = new MemberStatus(view.Self, state, view.AssignedSlots.Count)
            {
                Report = reporter.CreateReport(unreachable),
            };
            return new ClusterReport(
                view.Self.Name, [.. otherRows.Append(ownRow).OrderBy(row => row.Member.Name, StringComparer.Ordinal)]);
        }
        finally
        {
            lock (_lock) _running.Remove(diagnose);
        }
    }

    private async Task<MemberStatus> AskAsync(Member member, ClusterView view, bool diagnose)
    {
        if (view.FindLink(member.Name) is not { } link)
        {
            return CreateRow(member, view) with { Error = $"{member.Name} ({member.Address}) has only just joined" };
        }

        try
        {
            long sentAt = node.TimeProvider.GetTimestamp();
            ReadOnlyMemory<byte> json = await RequestReportAsync(link, diagnose);
            TimeSpan elapsed = node.TimeProvider.GetElapsedTime(sentAt);
            DateTimeOffset receivedAt = node.TimeProvider.GetUtcNow();
            MemberReport report = ReportCodec.Decode(json.Span) ?? throw CreateError(link, "sent an invalid report");

            // Estimate the clock offset as NTP does (RFC 5905): assume that both directions took equally long.
            TimeSpan transit = elapsed - TimeSpan.FromMilliseconds(report.ProcessingMs);
            TimeSpan roundTrip = transit > TimeSpan.Zero ? transit : TimeSpan.Zero;
            return CreateRow(member, view) with
            {
                Report = report,
                RoundTrip = roundTrip,
                ClockOffset = report.Time - receivedAt + (roundTrip / 2),
            };
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            return CreateRow(member, view) with { Error = exception.Message };
        }
    }

    /// <summary>Returns a member's encoded report.</summary>
    /// <exception cref="IOException">The member sent no report within the timeout.</exception>
    private async Task<ReadOnlyMemory<byte>> RequestReportAsync(MemberLink link, bool diagnose)
    {
        TimeSpan timeout = diagnose ? ReportTimeout + MemberReporter.ProbeTimeout : ReportTimeout;
        var deadline = Deadline.After(timeout, node.TimeProvider);
        PeerRequest request = ReportCodec.CreateRequest(diagnose, node.Clock.Now);
        using PeerReply reply = await link.SendAsync(request, timeout, CancellationToken.None);
        PeerResult result = reply.Results[0];
        if (result.Status is PeerStatus.TooLarge || result.Length > ReportCodec.MaxReportBytes)
        {
            throw CreateError(link, $"has a report of more than {ReportCodec.MaxReportBytes >> 20} MB");
        }

        if (result.Status is not PeerStatus.Found) throw CreateError(link, "is too busy to send a report");
        if (!reply.IsStreamed) return result.Value;

        using var cancellation = new CancellationTokenSource(deadline.Remaining, node.TimeProvider);
        try
        {
            return (await result.ReadToEndAsync(cancellation.Token)).Value;
        }
        catch (OperationCanceledException)
        {
            throw CreateError(link, "did not send its whole report in time");
        }
    }

    private static MemberStatus CreateRow(Member member, ClusterView view)
    {
        int slots = view.FindLink(member.Name) is { } link ? view.GetSlotsAssignedTo(link).Count : 0;
        return new MemberStatus(member, MemberStatus.DescribeState(member, view), slots);
    }

    private static IOException CreateError(MemberLink link, string reason) =>
        new($"{link.Member.Name} ({link.Member.Address}) {reason}");
}
