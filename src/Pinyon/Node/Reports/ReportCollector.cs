using System.Diagnostics.CodeAnalysis;
using Pinyon.Analysis;
using Pinyon.Messages;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Reports;

/// <summary>Collects the reports of all members, including embedded ones, over the peer port.</summary>
/// <remarks>
/// Callers that arrive during a collection receive its result. However many callers there are, a node therefore runs
/// at most one collection of each kind at a time.
/// </remarks>
/// <param name="reporter">Creates this node's own report.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ReportCollector(MemberReporter reporter, ViewPublisher views, NodeContext node)
{
    /// <summary>How long to wait for a member's report. A diagnosis also waits for the member's pings.</summary>
    public static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(2);

    private readonly OrderedLock _lock = new();

    private readonly Dictionary<ReportKind, Task<ClusterReport>> _running = [];

    /// <summary>Creates this node's report without contacting other members.</summary>
    public MemberReport CreateLocalReport() => reporter.CreateReport();

    /// <inheritdoc cref="MemberReporter.FindLostMembers"/>
    public string[] FindLostMembers() => reporter.FindLostMembers();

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
    public Task<ClusterReport> CollectAsync(bool diagnose, CancellationToken cancellationToken) =>
        JoinCollectionAsync(diagnose ? ReportKind.Diagnosis : ReportKind.Plain).WaitAsync(cancellationToken);

    /// <summary>Explains the cluster's recent behavior, from the observations of all members and clients.</summary>
    /// <param name="seesGroup">Returns whether the reader may see a group.</param>
    /// <param name="seesNodes">Whether the reader may see the members' problems and their clients.</param>
    /// <param name="cancellationToken">Stops waiting. The collection continues for other callers.</param>
    public async Task<AnalysisReport> AnalyzeAsync(
        Func<string, bool> seesGroup, bool seesNodes, CancellationToken cancellationToken)
    {
        ClusterReport cluster = await CollectObservationsAsync(cancellationToken);
        return cluster.Analyze(seesGroup, seesNodes);
    }

    /// <summary>Asks every member for a report that has the input of <see cref="ClusterReport.Analyze"/>.</summary>
    public Task<ClusterReport> CollectObservationsAsync(CancellationToken cancellationToken) =>
        JoinCollectionAsync(ReportKind.Analysis).WaitAsync(cancellationToken);

    /// <summary>Asks one other member for its plain report. Returns null if the member fails or is slow.</summary>
    public async Task<MemberReport?> RequestAsync(Member member) =>
        (await AskAsync(member, views.Current, ReportKind.Plain)).Report;

    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    private Task<ClusterReport> JoinCollectionAsync(ReportKind kind)
    {
        using (_lock.Enter()) return _running.GetValueOrDefault(kind) ?? (_running[kind] = RunCollectionAsync(kind));
    }

    private async Task<ClusterReport> RunCollectionAsync(ReportKind kind)
    {
        await IoThread.LeaveAsync(); // Let the caller register this collection and release the lock.
        try
        {
            // 1. Ask all other members concurrently. In a diagnosis, this node pings them meanwhile.
            ClusterView view = views.Current;
            Member[] others =
                [.. views.Membership.Current.Members.Where(member => member.IsLive && member.Name != view.Self.Name)];

            // Every member is connected to all clients, so just one member asks them.
            Member? asksClients = node.IsClient
                ? Array.Find(others, member => view.FindLink(member.Name) is { State: LinkState.Open })
                : view.Self;
            ReportKind KindOf(Member member) =>
                kind is ReportKind.Analysis && member == asksClients ? ReportKind.AnalysisWithClients : kind;

            Task<MemberStatus[]> rows = Task.WhenAll(others.Select(member => AskAsync(member, view, KindOf(member))));
            NodeSnapshot? analysis = node.IsClient ? null : await reporter.AnalyzeAsync(KindOf(view.Self));
            IReadOnlyList<string>? unreachable =
                kind is ReportKind.Diagnosis ? await reporter.FindUnreachableMembersAsync() : null;
            MemberStatus[] otherRows = await rows;

            // 2. Create this node's report last, so that it includes the failures that the requests have revealed.
            string state = views.LocalState.IsLeaving ? "leaving" : MemberStatus.DescribeState(view.Self, view);
            if (node.IsClient) state = "client";
            var ownRow = new MemberStatus(view.Self, state, view.AssignedSlots.Count)
            {
                Report = reporter.CreateReport(unreachable, analysis),
            };
            MemberStatus[] all = [.. otherRows.Append(ownRow).OrderBy(row => row.Member.Name, StringComparer.Ordinal)];
            var cluster = new ClusterReport(view.Self.Name, OriginJudge.Combine(SlowMemberJudge.Combine(all)));
            return kind is ReportKind.Diagnosis ? cluster.WithClusterProblems() : cluster;
        }
        finally
        {
            using (_lock.Enter()) _running.Remove(kind);
        }
    }

    private async Task<MemberStatus> AskAsync(Member member, ClusterView view, ReportKind kind)
    {
        if (view.FindLink(member.Name) is not { } link)
        {
            return CreateRow(member, view) with { Error = $"{member.Name} ({member.Address}) has only just joined" };
        }

        try
        {
            TimeSpan timeout = kind is ReportKind.Plain ? ReportTimeout : ReportTimeout + MemberReporter.ProbeTimeout;
            using var timer = new CancellationTokenSource(timeout, node.TimeProvider);
            long sentAt = node.TimeProvider.GetTimestamp();
            using PeerReply reply =
                await link.SendAsync(ReportCodec.CreateRequest(kind, node.Clock.Now), timeout, CancellationToken.None);
            TimeSpan elapsed = node.TimeProvider.GetElapsedTime(sentAt);
            DateTimeOffset receivedAt = node.TimeProvider.GetUtcNow();
            MemberReport report = await ReportCodec.ReadAsync(reply, $"{member.Name} ({member.Address})", timer.Token);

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

    private static MemberStatus CreateRow(Member member, ClusterView view)
    {
        int slots = view.FindLink(member.Name) is { } link ? view.GetSlotsAssignedTo(link).Count : 0;
        return new MemberStatus(member, MemberStatus.DescribeState(member, view), slots);
    }
}
