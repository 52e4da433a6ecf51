using System.Collections.Immutable;
using Pinyon.Analysis;
using Pinyon.Groups;
using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Operations;
using Pinyon.Replication;
using Pinyon.Views;

namespace Pinyon.Reports;

/// <summary>Creates this node's <see cref="MemberReport"/>, and answers the members that request it.</summary>
/// <param name="options">The node's options.</param>
/// <param name="groups">The groups that this node stores.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="slots">Provides the statistics of slot migration.</param>
/// <param name="outages">Knows the members that have failed.</param>
/// <param name="keyHistory">The recent removals of the keys of all groups.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class MemberReporter(
    PinyonNodeOptions options,
    GroupRegistry groups,
    ViewPublisher views,
    SlotCoordinator slots,
    OutageHistory outages,
    KeyHistory keyHistory,
    NodeContext node)
{
    /// <summary>The maximum number of other members' requests for a report that this node handles at a time.</summary>
    public const int MaxConcurrentRequests = 8;

    /// <summary>The maximum number of hot keys in one report, over all groups.</summary>
    public const int MaxHotKeys = 50;

    /// <summary>How long a diagnosis waits for the replies to its pings, and an analysis for clients.</summary>
    public static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(1.5);

    /// <summary>Keys with a lower read rate are omitted, because they are not being read any more.</summary>
    private const double MinReadsPerSecond = 0.01;

    private static readonly string Version = typeof(MemberReporter).Assembly.GetName().Version!.ToString(fieldCount: 3);

    private ImmutableArray<IReportSource> _sources = [];
    private int _activeRequests;

    /// <summary>Finds slow members, once the node's host has started it.</summary>
    public SlowLinkMonitor LinkMonitor { get; } = new(views, node);

    /// <summary>The table in which the front ends count the requests of their clients.</summary>
    public ClientLoadTable ClientLoads { get; } = new(node.Clock);

    /// <summary>The groups that operators know. The slices of files count as a part of their group.</summary>
    private IEnumerable<LocalGroup> Reported => groups.All.Where(group => group.Parent is null);

    /// <summary>Adds a source that completes all later reports.</summary>
    public void AddSource(IReportSource source) => ImmutableInterlocked.Update(ref _sources, all => all.Add(source));

    /// <summary>Returns the members that have failed recently, and those that this node still waits for.</summary>
    public string[] FindLostMembers() =>
        [.. outages.FindLostMembers().Union(slots.Separation?.SilentMembers ?? [], StringComparer.Ordinal)];

    /// <summary>Creates this node's report without contacting other members.</summary>
    /// <param name="unreachableMembers">
    /// The result of <see cref="FindUnreachableMembersAsync"/> for a diagnosis, or null for a plain report.
    /// </param>
    /// <param name="analysis">The result of <see cref="AnalyzeAsync"/>.</param>
    public MemberReport CreateReport(IReadOnlyList<string>? unreachableMembers = null, NodeSnapshot? analysis = null)
    {
        bool diagnose = unreachableMembers is not null;
        ClusterView view = views.Current;
        GroupReport[] groupReports = CreateGroupReports(diagnose);

        // A failed member soon disappears from the member list, and the remaining members are then healthy.
        string[] lost = [.. FindLostMembers().Where(name => view.FindLink(name) is null)];
        var report = new MemberReport
        {
            Name = view.Self.Name,
            Version = Version,
            Protocol = ProtocolVersions.Current,
            Status = views.LocalState.IsLeaving ? MemberReport.Draining : MemberReport.Ready,
            Problems = diagnose && lost.Length > 0 ? [ClusterReport.DescribeLostMembers(lost)] : [],
            RunId = node.RunId,
            RingChecksum = view.RingChecksum,
            UptimeMs = node.Time.Now,
            ServedSlots = view.States.Served.Count,
            Migration = slots.Statistics,
            MigrationProgress = EstimateProgress([.. slots.MigrationScans], view),
            BudgetBytes = options.MemoryBytes,
            UsedBytes = groupReports.Sum(group => group.Totals.UsedBytes),
            ProcessBytes = Environment.WorkingSet,
            MemoryLimitBytes = options.MemoryPlan.LimitBytes,
            IsMemoryOvercommitted = (options.MemoryPlan with { EntryBytes = options.MemoryBytes }).IsOvercommitted,
            Settings = new Dictionary<string, string>(StringComparer.Ordinal)
            {
                [nameof(options.RequestTimeout)] = Quantity.FormatDuration(options.RequestTimeout),
                [nameof(options.MinMembers)] = $"{options.MinMembers}",
                [nameof(options.UpdateFailoverTimeout)] = Quantity.FormatDuration(options.UpdateFailoverTimeout),
                [nameof(options.KeyPatterns)] = string.Join(',', options.KeyPatterns.DefaultIfEmpty("none")),
            },
            Groups = groupReports,
            UnreachableMembers = unreachableMembers,
            SlowLinks = LinkMonitor.SlowLinks,
            CrashLoops = diagnose || analysis is not null ? slots.Crashes.FindCrashLoops(node.Time.Now) : null,
            HasCrashed = keyHistory.IsCrashRecent,
            LostMembers = lost,
            LostAddresses = lost.ToDictionary(name => name, FormatLostAddress, StringComparer.Ordinal),
            AwaitedClusterSize = slots.Separation?.ClusterSize,
            Analysis = analysis,
            ClientLoads = analysis is null ? null : ClientLoads.GetRows(),
        };
        foreach (IReportSource source in _sources) report = source.AddTo(report, diagnose);
        return report with { Time = node.TimeProvider.GetUtcNow() };
    }

    /// <summary>Pings all other members, and returns the names of those that do not reply in time.</summary>
    public async Task<IReadOnlyList<string>> FindUnreachableMembersAsync()
    {
        ImmutableArray<MemberLink> links = views.Current.Links;
        Task<bool>[] pings = [.. links.Select(link => link.ProbeAsync())];
        await Task.WhenAll(pings).CompletesWithinAsync(ProbeTimeout, node.TimeProvider, CancellationToken.None);
        return [.. links.Where((_, index) => !HasSucceeded(pings[index])).Select(link => link.Member.Name)];

        static bool HasSucceeded(Task<bool> ping) => ping is { IsCompletedSuccessfully: true, Result: true };
    }

    /// <summary>Returns the observations that a report of the given kind includes, or null if it has none.</summary>
    public async Task<NodeSnapshot?> AnalyzeAsync(ReportKind kind)
    {
        if (kind is not (ReportKind.Analysis or ReportKind.AnalysisWithClients)) return null;

        ImmutableArray<ClientNodeLink> clients = kind is ReportKind.AnalysisWithClients ? views.Clients.Links : [];
        Task<NodeSnapshot?[]> replies = Task.WhenAll(clients.Select(AskClientAsync));
        long uptimeSeconds = (node.Time.Now / TimeSpan.MillisecondsPerSecond) + 1;
        uint window = (uint)Math.Min(GroupAnalyzer.GetWindowSeconds(node.Clock), uptimeSeconds);
        GroupSnapshot[] own = [.. Reported.SelectMany(group => group.Inspector.Analyze())];

        NodeSnapshot[] others = [.. (await replies).OfType<NodeSnapshot>()];
        return new NodeSnapshot(
            NodeSnapshot.Merge([.. own, .. others.SelectMany(client => client.Groups)]),
            window,
            keyHistory.GetReach(keyHistory.TrackedKeys),
            Clients: (ushort)others.Length,
            MissingClients: (ushort)(clients.Length - others.Length));
    }

    /// <summary>Answers another member's <see cref="PeerOperation.GetReport"/> request.</summary>
    /// <returns>The single result, and its reservation in <paramref name="budget"/>.</returns>
    public async ValueTask<OperationResults> HandleAsync(
        PeerRequest request, MemoryBudget budget, CancellationToken cancellationToken)
    {
        long receivedAt = node.TimeProvider.GetTimestamp();
        try
        {
            if (Interlocked.Increment(ref _activeRequests) > MaxConcurrentRequests) return Refuse(PeerStatus.Busy);

            // Leave the thread that reads the member's connection, because a report locks every shard of every group.
            await IoThread.LeaveAsync();
            ReportKind kind = ((ReportRequest)request.Items[0].Detail!).Kind;
            NodeSnapshot? analysis = await AnalyzeAsync(kind);
            MemberReport report =
                CreateReport(kind is ReportKind.Diagnosis ? await FindUnreachableMembersAsync() : null, analysis);
            int processingMs = (int)node.TimeProvider.GetElapsedTime(receivedAt).TotalMilliseconds;
            byte[] json = ReportCodec.Encode(report with { ProcessingMs = processingMs });
            if (json.Length > ReportCodec.MaxReportBytes) return Refuse(PeerStatus.TooLarge);

            BudgetReservation? share = await budget.ReserveAsync(json.Length, request.BudgetTimeout, cancellationToken);
            if (share is null) return Refuse(PeerStatus.Busy);
            return new([new PeerResult(PeerStatus.Ok, json)], share);
        }
        finally
        {
            Interlocked.Decrement(ref _activeRequests);
        }

        static OperationResults Refuse(PeerStatus status) =>
            new(new PeerResult(status));
    }

    private async Task<NodeSnapshot?> AskClientAsync(ClientNodeLink client)
    {
        if (!client.IsResponsive) return null;
        try
        {
            using var timeout = new CancellationTokenSource(ProbeTimeout, node.TimeProvider);
            PeerRequest request = ReportCodec.CreateRequest(ReportKind.Analysis, node.Clock.Now);
            using PeerReply reply = await client.Peer.SendAsync(request, ProbeTimeout, CancellationToken.None);
            return (await ReportCodec.ReadAsync(reply, "A client", timeout.Token)).Analysis;
        }
        catch (IOException)
        {
            return null;
        }
    }

    private string FormatLostAddress(string member) => $"{outages.FindAddress(member)}";

    private GroupReport[] CreateGroupReports(bool diagnose)
    {
        LocalGroup[] stored = [.. Reported.OrderBy(group => group.Name, StringComparer.Ordinal)];
        ILookup<LocalGroup, HotKeyReport> hotKeys = stored
            .SelectMany(GetHotKeys, (group, key) => (Group: group, Key: key))
            .OrderByDescending(hot => hot.Key.ReadsPerSecond)
            .Take(MaxHotKeys)
            .ToLookup(hot => hot.Group, hot => hot.Key);
        return Array.ConvertAll(stored, group => new GroupReport(
            group.Name,
            groups.IsDeclared(group.Name),
            GroupTotals.From(group.Statistics).WithSlices(FindSlices(group)?.Statistics ?? default),
            [.. hotKeys[group]],
            diagnose ? GroupReport.DescribeSettings(group.Options) : null)
        {
            UnevictableUsage = group.SlotScanner.UnevictableUsage,
            OriginName = group.Options.OriginName,
            OriginState = group.OriginState ?? FindSlices(group)?.OriginState,
        });
    }

    private LocalGroup? FindSlices(LocalGroup group) => groups.Find(SliceGroup.GetName(group.Name));

    private static IEnumerable<HotKeyReport> GetHotKeys(LocalGroup group) => HotKeyReport.Merge(group
        .Inspector.GetHottestKeys(GroupReport.MaxHotKeys)
        .Where(hot => hot.ReadsPerSecond >= MinReadsPerSecond)
        .Select(hot => HotKeyReport.Create(hot.Key.Span, hot.ReadsPerSecond)));

    // Counting the entries of the migrating slots would scan the whole store, so this method assumes that each group's
    // entries are spread evenly over the slots that the node stores.
    private double? EstimateProgress(SlotScan[] scans, ClusterView view)
    {
        if (scans.Length == 0) return null;
        double entriesPerSlot = groups.All.Sum(group =>
            (double)group.Statistics.Entries / Math.Max(view.States.Stored[group.Options.ReplicaCount].Count, 1));
        double expectedEntries = entriesPerSlot * scans.Sum(scan => scan.Slots.Count);
        return Math.Min(scans.Sum(scan => scan.Entries) / Math.Max(expectedEntries, 1), 1);
    }
}
