using System.Runtime.CompilerServices;

namespace Pinyon.Membership;

/// <summary>
/// A membership provider whose member list is set by the application, for example from its own service discovery.
/// </summary>
/// <remarks>This class is thread-safe, and several nodes in one process can share an instance.</remarks>
/// <example>
/// <code>
/// var node1 = new Member("node1", "10.0.0.1:7946");
/// var membership = new MutableMembership([node1]);
///
/// // Later, when another node is discovered:
/// membership.Set([node1, new Member("node2", "10.0.0.2:7946")]);
/// </code>
/// </example>
/// <param name="members">The initial members, in any order.</param>
public sealed class MutableMembership(IEnumerable<Member> members) : IMembershipProvider
{
    private readonly OrderedLock _lock = new();
    private MembershipSnapshot _current = new(members);
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <inheritdoc/>
    public MembershipSnapshot Current => Volatile.Read(ref _current);

    /// <summary>Replaces the member list, and notifies the nodes that watch this provider.</summary>
    /// <exception cref="ArgumentException">
    /// <paramref name="members"/> is empty, or two members have the same name.
    /// </exception>
    public void Set(IEnumerable<Member> members) => Set(new MembershipSnapshot(members));

    /// <summary>Replaces the current snapshot, and notifies the nodes that watch this provider.</summary>
    public void Set(MembershipSnapshot snapshot)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        TaskCompletionSource changed;
        using (_lock.Enter())
        {
            Volatile.Write(ref _current, snapshot);
            changed = _changed;
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }

        changed.SetResult();
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<MembershipSnapshot> WatchAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        MembershipSnapshot? last = null;
        while (true)
        {
            Task changed;
            MembershipSnapshot current;
            using (_lock.Enter()) (current, changed) = (_current, _changed.Task);
            if (current != last)
            {
                yield return last = current;
                continue;
            }

            CallerContext.LeaveInAsyncMethod();
            await AwaitOnContextAsync(changed).WaitAsync(cancellationToken);
        }
    }

    // Returns a task that completes on the caller's synchronization context after the signal completes. Calling
    // WaitAsync directly on the signal would instead run its continuation on the thread pool.
    private static async Task AwaitOnContextAsync(Task signal) => await signal;
}
