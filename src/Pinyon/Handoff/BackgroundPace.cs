using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Peers;

namespace Pinyon.Handoff;

/// <summary>Slows the handoff of a join down, so that it leaves the processors and lanes to clients.</summary>
/// <param name="node">This node.</param>
/// <param name="isJoin">Whether all receivers have just joined, and no member is down.</param>
internal sealed class BackgroundPace(NodeContext node, Func<bool> isJoin)
{
    // At full speed a pass fills a core at both ends, and requests wait milliseconds behind its calls. In a join one
    // member has all of a slot and answers for it until it has moved, so there is no hurry. There is in these cases:
    //
    //   this node leaves                      it loses what it has not brought in time
    //   the receiver was away or cut off      two members may answer for the slot, or an entry has only one copy
    //   members change, or one is lost        the next handoff and the refill of replicas wait for this one
    //   a minute has passed                   spare replicas last only five (SpareReplicas)

    public static readonly TimeSpan Longest = TimeSpan.FromMinutes(1);

    /// <summary>A quarter of a millisecond of work.</summary>
    public const int EntriesPerCall = 64;

    /// <summary>An entry takes as long as copying this many bytes.</summary>
    private const int EntryCost = 2 << 10;

    /// <summary>15,000 short entries a second, or 28 MB of entries of 10 KB.</summary>
    private const long BytesPerSecond = 32 << 20;

    private readonly Pace _pace = new(BytesPerSecond, node.TimeProvider);
    private readonly Deadline _until = Deadline.After(Longest, node.TimeProvider);
    private volatile bool _isEnded;

    public bool Applies => !_isEnded && !node.IsLeaving && _until.Remaining > TimeSpan.Zero && isJoin();

    /// <summary>Lets the rest move at full speed.</summary>
    public void End() => _isEnded = true;

    /// <summary>Waits for the turn of a call.</summary>
    public Task WaitAsync(int entries, long bytes) =>
        _pace.PayAsync(bytes + ((long)entries * EntryCost), CancellationToken.None);
}
