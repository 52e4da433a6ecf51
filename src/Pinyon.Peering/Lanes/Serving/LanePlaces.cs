using Pinyon.Peers;

namespace Pinyon.Peering.Lanes.Serving;

/// <summary>
/// Counts the requests of one lane that wait, by class, so that one class never takes another's places.
/// </summary>
/// <remarks>
/// Requests that are answered at once take no place. Only the thread that reads the lane takes places, so one that it
/// found free remains free until it takes it.
/// </remarks>
internal sealed class LanePlaces
{
    // What ends copies and keeps replicas lets other requests complete: it must never wait behind those. Loads wait for
    // an origin, possibly for seconds, and are short; what else waits, for copies to end or for replicas, may carry a
    // value of 64 KB.

    public const int MaxUrgent = 4_096;
    public const int MaxLoads = 16_384;
    public const int MaxOthers = 4_096;

    private const int Urgent = 0;
    private const int Loads = 1;
    private const int Others = 2;

    private static readonly int[] Most = [MaxUrgent, MaxLoads, MaxOthers];

    private readonly int[] _taken = new int[Most.Length];

    public bool IsFree(PeerOperation operation)
    {
        int place = ClassOf(operation);
        return Volatile.Read(ref _taken[place]) < Most[place];
    }

    /// <summary>Whether more than one request of the class waits.</summary>
    public bool IsShared(PeerOperation operation) => Volatile.Read(ref _taken[ClassOf(operation)]) > 1;

    public void Take(PeerOperation operation) => Interlocked.Increment(ref _taken[ClassOf(operation)]);

    public void GiveBack(PeerOperation operation) => Interlocked.Decrement(ref _taken[ClassOf(operation)]);

    private static int ClassOf(PeerOperation operation) =>
        operation.WaitsForLoads() ? Loads : operation.IsUrgent() ? Urgent : Others;
}
