using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Logging;
using Pinyon.Diagnostics;

namespace Pinyon.Context;

/// <summary>
/// The clocks, identity, logging, metrics and background tasks of a node, which all its components share. A component
/// receives everything else that it needs through its constructor.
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

    /// <summary>Returns how users spell a node option, for logs and errors.</summary>
    public Func<string, string> DescribeOption { get; init; } = static option => option;

    /// <summary>The application in which this node runs.</summary>
    public ApplicationIdentity Application { get; init; } = ApplicationIdentity.None;

    /// <summary>Whether this node uses its cluster without being a member. It then stores no slots.</summary>
    public bool IsClient { get; init; }

    public NodeCounters Counters { get; } = new();

    public RequestLog RequestLog { get; } = new(Logger);

    /// <summary>Owns the tasks that no caller awaits. It is stopped when the node's disposal begins.</summary>
    public BackgroundTasks Tasks { get; init; } = new(Logger);

    /// <summary>Runs the procedures that are too long for a shared thread.</summary>
    public WorkerPool Workers { get; } = new(TimeProvider);

    /// <summary>
    /// This node's identity: its entry in the first member list. It is set once, with the first cluster view. Later
    /// changes of the entry, such as a new weight, are only in the current view.
    /// </summary>
    public Member? Self { get; set; }

    /// <summary>
    /// This node's run ID (<see cref="Member.RunId"/>). If the membership provider assigns none, the node's start
    /// time in UTC ticks is used.
    /// </summary>
    public ulong RunId => Self is { RunId: not 0 and var assigned } ? assigned : _startTicks;

    /// <summary>
    /// Returns the current <see cref="EntryTime"/>, given the reading <paramref name="now"/> that the caller has just
    /// taken of <see cref="Time"/>. Reads no clock if the two are the same.
    /// </summary>
    public long GetEntryTime(long now) => EntryTime == Time ? now : EntryTime.Now;

    /// <summary>Returns a number that no other call in the cluster is likely to return.</summary>
    public ulong CreateId() => Clock.Next() ^ StableHash.Of(Encoding.UTF8.GetBytes(Self!.Name));
}
