using Pinyon.Cluster;
using Pinyon.Routing;

namespace Pinyon.Tests.Cluster;

/// <summary>A group whose calls to the replica wait until the test releases them.</summary>
internal sealed class BlockingReplicationSource : IReplicationSource
{
    private readonly List<TaskCompletionSource> _held = [];
    private readonly List<TaskCompletionSource> _called = [];

    public List<int> Calls { get; } = [];

    public int Skipped { get; private set; }

    public Task SendAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes)
    {
        var held = new TaskCompletionSource();
        Calls.Add(writes.Count);
        _held.Add(held);
        At(_called, Calls.Count - 1).SetResult();
        return held.Task;
    }

    public Task<IReadOnlyList<ReplicaWrite>> SendHintsAsync(MemberLink replica, IReadOnlyList<ReplicaWrite> writes) =>
        Task.FromResult<IReadOnlyList<ReplicaWrite>>([]);

    public void Redirect(IReadOnlyList<ReplicaWrite> writes)
    {
    }

    public void Redirect(SlotSet slots, ulong minVersion)
    {
    }

    public void QueueHints(MemberLink replica, IReadOnlyList<ReplicaWrite> missed) => Skipped += missed.Count;

    /// <summary>Completes the last call.</summary>
    public void Release() => _held[^1].SetResult();

    /// <summary>Completes when the given number of calls has started.</summary>
    public Task WhenCalledAsync(int times) => At(_called, times - 1).Task;

    private static TaskCompletionSource At(List<TaskCompletionSource> list, int index)
    {
        while (list.Count <= index) list.Add(new TaskCompletionSource());
        return list[index];
    }
}
