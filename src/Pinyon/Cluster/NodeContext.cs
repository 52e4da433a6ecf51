using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Logging;
using Pinyon.Analysis;
using Pinyon.Diagnostics;
using Pinyon.FrontEnds;
using Pinyon.Invalidation;
using Pinyon.Messages;
using Pinyon.Transactions;

namespace Pinyon.Cluster;

/// <summary>
/// The services and state that all components of one node share: clocks, counters, metrics, logger and the node's
/// identity.
/// </summary>
/// <param name="TimeProvider">The source of time for clocks, timers and delays.</param>
/// <param name="Meter">Records request durations and traces while a listener is attached.</param>
/// <param name="Logger">The node's logger.</param>
internal sealed record NodeContext(TimeProvider TimeProvider, NodeMeter Meter, ILogger Logger)
{
    private readonly ulong _startTicks = (ulong)TimeProvider.GetUtcNow().UtcTicks;

    /// <summary>The hybrid logical clock that issues entry versions.</summary>
    public HybridClock Clock { get; } = new(TimeProvider);

    /// <summary>The monotonic clock, in milliseconds, for leases and intervals.</summary>
    public MonotonicTime Time { get; } = new(TimeProvider);

    public LocalHealth LocalHealth { get; } = new(new MonotonicTime(TimeProvider));

    /// <summary>
    /// The monotonic clock, in milliseconds, by which entries expire. Use it for every call to a group's store. It is
    /// <see cref="Time"/> unless the application has its own clock.
    /// </summary>
    [AllowNull]
    public MonotonicTime EntryTime
    {
        get => field ?? Time;
        init;
    }

    /// <summary>Makes requests wait until the node has joined its cluster.</summary>
    public StartGate StartGate { get; init; } = new(start: null, TimeProvider);

    /// <inheritdoc cref="PinyonNodeOptions.DescribeOption"/>
    public Func<string, string> DescribeOption { get; init; } = static option => option;

    /// <summary>The application in which this node runs.</summary>
    public ApplicationIdentity Application { get; init; } = ApplicationIdentity.None;

    /// <summary>Whether this node uses its cluster without being a member. It then stores no slots.</summary>
    public bool IsClient { get; init; }

    /// <summary>Keeps a client connected to the members. Null on a member.</summary>
    public IClusterConnector? Connector { get; set; }

    /// <inheritdoc cref="PinyonNodeOptions.HasLocalCache"/>
    public bool HasLocalCache { get; init; } = true;

    public NodeCounters Counters { get; } = new();

    public RequestLog RequestLog { get; } = new(Logger);

    public CrashHistory Crashes { get; } = new();

    /// <summary>The recent removals of the keys of all groups.</summary>
    public KeyHistory KeyHistory
    {
        get => field ??= new(budgetBytes: 0);
        init;
    }

    public ConfiguredPatterns KeyPatterns { get; init; } = new([]);

    /// <summary>Owns the tasks that no caller awaits. It is stopped when the node's disposal begins.</summary>
    public BackgroundTasks Tasks { get; init; } = new(Logger);

    /// <summary>Runs the procedures that are too long for a shared thread.</summary>
    public WorkerPool Workers { get; } = new(TimeProvider);

    /// <summary>The procedures that front ends have registered.</summary>
    public ProcedureTable Procedures { get; } = new();

    /// <summary>The memory for the locks and buffered writes of distributed transactions.</summary>
    public MemoryBudget TransactionMemory { get; set; } = new(maxBytes: 0);

    /// <inheritdoc cref="PinyonNodeOptions.MemoryPlan"/>
    public MemoryPlan MemoryPlan { get; init; } = MemoryPlan.Largest;

    /// <summary>
    /// The invalidation watermarks of all groups on this node: the versions at or below which entries count as removed.
    /// </summary>
    public WatermarkRegistry Watermarks { get; } = new();

    /// <summary>Exchanges group definitions with other members. Null until the groups have been created.</summary>
    public IGroupExchange? Groups { get; set; }

    /// <summary>
    /// This node's own entry in the member list, or null until the first cluster view has been created.
    /// </summary>
    public Member? Self { get; set; }

    /// <summary>
    /// This node's run ID (<see cref="Member.RunId"/>). If the membership provider assigns none, the node's start
    /// time in UTC ticks is used.
    /// </summary>
    public ulong RunId => Self is { RunId: not 0 and var assigned } ? assigned : _startTicks;

    /// <summary>Limits the bytes per second that this node sends for slot migration and replica resync.</summary>
    public ByteRateLimiter MigrationRateLimiter { get; init; } = new(bytesPerSecond: 0, TimeProvider);

    /// <summary>
    /// Whether this node is leaving the cluster. A leaving node migrates its slots away and imports none. It does not
    /// report unreachable members as failures, because they may be shutting down too.
    /// </summary>
    public bool IsLeaving { get; set; }

    /// <summary>
    /// The handshake message that this node sends when it connects to a member: its name, run ID, clock and zone.
    /// </summary>
    public PeerHello Hello => new(Self?.Name ?? "", RunId, Clock.Now) { Zone = Self?.Zone ?? "" };

    /// <summary>
    /// Returns the current <see cref="EntryTime"/>, given the reading <paramref name="now"/> that the caller has just
    /// taken of <see cref="Time"/>. Reads no clock if the two are the same.
    /// </summary>
    public long GetEntryTime(long now) => EntryTime == Time ? now : EntryTime.Now;

    public ReaderTurnLimiter ReaderTurns => field ??= new(TimeProvider, Tasks);

    /// <summary>Called with the group and key of a hash that a client has stored. Its fields may expire.</summary>
    public Action<string, CacheKey>? OnHashImported { get; set; }

    /// <summary>The callback that reads the peer port's statistics, or null while the node has no peer port.</summary>
    public Func<PeerPortStatistics>? ReadPeerPortStatistics { get; set; }

    /// <summary>The record of contacts with nodes of other clusters, or null while the node has no peer port.</summary>
    public ForeignNodeLog? ForeignNodes { get; set; }

    /// <summary>Returns a number that no other call in the cluster is likely to return.</summary>
    public ulong CreateId() => Clock.Next() ^ StableHash.Of(Encoding.UTF8.GetBytes(Self!.Name));
}

/// <summary>Keeps a client connected to the members of its cluster.</summary>
internal interface IClusterConnector
{
    /// <summary>Handles the requests that members send to the client.</summary>
    IPeerHandler Handler { get; }

    /// <summary>Whether some reachable member has answered a heartbeat recently. False after a long freeze.</summary>
    bool IsConnected { get; }

    /// <summary>
    /// Sends the heartbeats that are due, and discovers the members again if none answers. If that fails too, the
    /// <see cref="StartGate"/> refuses requests. Concurrent callers share one attempt.
    /// </summary>
    Task RefreshAsync();

    /// <summary>Returns a member with the <see cref="Member.ForwardedAddress"/> that the client uses, if any.</summary>
    Member ApplyForward(Member member);

    /// <summary>Makes a member's heartbeat due, because its connection has closed.</summary>
    void OnDisconnected(MemberLink link);
}
