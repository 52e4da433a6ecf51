namespace Pinyon.Cluster;

/// <summary>
/// Makes the first requests of an embedded node start that node, and wait until it has joined its cluster. An
/// application can therefore use the cache before its host has started, or without ever starting the host.
/// </summary>
/// <param name="start">
/// Starts the node, or returns the task of the start that has already begun. If null, the gate is always open.
/// </param>
internal sealed class StartGate(Func<Task>? start)
{
    /// <summary>An upper bound on the duration of a start, each of whose steps has its own timeout.</summary>
    private static readonly TimeSpan MaxStartDuration = TimeSpan.FromSeconds(30);

    private volatile Func<Task>? _start = start;

    /// <summary>Whether requests may proceed without calling <see cref="WaitAsync"/>.</summary>
    public bool IsOpen => _start is null;

    public void Open() => _start = null;

    /// <summary>Starts the node if necessary, and waits until it has joined. Throws the start's error.</summary>
    public Task WaitAsync(CancellationToken cancellationToken) =>
        _start?.Invoke().WaitAsync(cancellationToken) ?? Task.CompletedTask;

    /// <summary>
    /// Returns how long a synchronous caller must be prepared to wait for a request that takes at most
    /// <paramref name="timeout"/> once the node has started.
    /// </summary>
    public TimeSpan ExtendTimeout(TimeSpan timeout) => IsOpen ? timeout : timeout + MaxStartDuration;
}
