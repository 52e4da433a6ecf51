namespace Pinyon.Cluster;

/// <summary>
/// Keeps this node's callers away from the cache until the node has joined its cluster. After the join, the gate stays
/// open even if members are lost. A client's gate also closes whenever the client reaches no member.
/// </summary>
/// <remarks>
/// The first requests of an embedded node start that node and wait for the start, so an application can use the cache
/// without starting its host. If the node cannot join during its start, requests do not wait any longer: reads miss,
/// and all other requests are refused.
/// </remarks>
/// <param name="start">
/// Starts the node, or returns the task of the start that has already begun. If null, no request waits for a start.
/// </param>
internal sealed class StartGate(Func<Task>? start)
{
    /// <summary>An upper bound on the duration of a start, each of whose steps has its own timeout.</summary>
    private static readonly TimeSpan MaxStartDuration = TimeSpan.FromSeconds(30);

    private readonly TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isOpen = start is null;
    private volatile string? _obstacle;
    private long _openCount;

    /// <summary>Whether requests may proceed without calling <see cref="WaitAsync"/>.</summary>
    public bool IsOpen => _isOpen;

    /// <summary>A message that says why the started node cannot join its cluster and what to check, or null.</summary>
    public string? Obstacle => _obstacle;

    /// <summary>A task that completes when the node has joined its cluster.</summary>
    public Task Opened => IsOpen ? Task.CompletedTask : _opened.Task;

    /// <summary>The sentence that precedes the <see cref="Obstacle"/> in the error of a refused request.</summary>
    public string RefusalSummary { get; init; } = "This node has not joined its cluster yet.";

    /// <summary>The number of calls of <see cref="Open"/>, which tells one outage from the next.</summary>
    public long OpenCount => Volatile.Read(ref _openCount);

    public void Open()
    {
        Interlocked.Increment(ref _openCount);
        _isOpen = true;
        _obstacle = null;
        _opened.TrySetResult();
    }

    /// <summary>Refuses requests until <see cref="Open"/> is called. A member may do so only before its join.</summary>
    public void Refuse(string obstacle)
    {
        _obstacle = obstacle;
        _isOpen = false;
    }

    /// <summary>Starts the node if necessary, and waits for the start. Throws the start's error.</summary>
    /// <returns>The error for requests that need the cluster, or null if the node has joined.</returns>
    public async Task<CacheException?> FindRefusalAsync(CancellationToken cancellationToken)
    {
        if (!IsOpen && start is not null) await start().WaitAsync(cancellationToken);
        return Obstacle is { } obstacle
            ? new CacheException(CacheFailure.NotJoined, $"{RefusalSummary} {obstacle}")
            : null;
    }

    /// <inheritdoc cref="FindRefusalAsync" path="/summary"/>
    /// <exception cref="CacheException">The node has started, but has not joined its cluster.</exception>
    public async Task WaitAsync(CancellationToken cancellationToken)
    {
        if (await FindRefusalAsync(cancellationToken) is { } refusal) throw refusal;
    }

    /// <summary>
    /// Returns how long a synchronous caller must be prepared to wait for a request that takes at most
    /// <paramref name="timeout"/> once the node has started.
    /// </summary>
    public TimeSpan ExtendTimeout(TimeSpan timeout) => IsOpen ? timeout : timeout + MaxStartDuration;
}
