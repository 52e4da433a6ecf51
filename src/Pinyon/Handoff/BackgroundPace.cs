using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;

namespace Pinyon.Handoff;

/// <summary>Slows a handoff down, so that it leaves the processors and lanes to clients.</summary>
/// <param name="node">This node.</param>
internal sealed class BackgroundPace(NodeContext node)
{
    // At full speed a pass fills a core at both ends, and requests wait milliseconds behind its calls. The holder
    // answers for the slots until they have moved, so there is usually no hurry. There are two exceptions: a node that
    // leaves loses what it has not brought in time, and spare replicas last only five minutes (SpareReplicas).

    /// <summary>A quarter of a millisecond of work.</summary>
    public const int EntriesPerCall = 64;

    /// <summary>An entry takes as long as copying this many bytes.</summary>
    private const int EntryCost = 2 << 10;

    /// <summary>15,000 short entries a second, or 28 MB of entries of 10 KB.</summary>
    private const long BytesPerSecond = 32 << 20;

    private static readonly TimeSpan Longest = TimeSpan.FromMinutes(1);

    private readonly Pace _pace = new(BytesPerSecond, node.TimeProvider);
    private readonly Deadline _until = Deadline.After(Longest, node.TimeProvider);

    public bool Applies => !node.IsLeaving && _until.Remaining > TimeSpan.Zero;

    /// <summary>Waits for the turn of a call.</summary>
    public Task WaitAsync(int entries, long bytes) =>
        _pace.PayAsync(bytes + ((long)entries * EntryCost), CancellationToken.None);
}
