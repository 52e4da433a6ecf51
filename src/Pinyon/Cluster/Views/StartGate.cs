using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Diagnostics;

namespace Pinyon.Views;

/// <summary>
/// Keeps this node's callers away from the cache until the node has joined its cluster. After the join, the gate stays
/// open even if members are lost. A client's gate also closes whenever the client reaches no member.
/// </summary>
/// <remarks>
/// The first requests of an embedded node start that node and wait for the start, so an application can use the cache
/// without starting its host. If the node cannot join during its start, reads miss, and other requests are refused.
/// A request without a fallback first waits while its application is starting, or while a client's outage is brief.
/// </remarks>
/// <param name="start">
/// Starts the node, or returns the task of the start that has already begun. If null, no request waits for a start.
/// </param>
/// <param name="time">The clock for waits.</param>
internal sealed class StartGate(Func<Task>? start, TimeProvider time)
{
    /// <summary>The most requests that wait for the gate to open. Further requests are refused at once.</summary>
    public const int MaxWaiters = 4096;

    /// <summary>The duration of an outage after which calls fail at once, instead of waiting for its end.</summary>
    public static readonly TimeSpan BriefOutageDuration = TimeSpan.FromSeconds(10);

    /// <summary>The total time for which the writes of a starting application wait for its node to join.</summary>
    public static readonly TimeSpan JoinTimeout = TimeSpan.FromMinutes(5);

    /// <summary>An upper bound on the duration of a start, each of whose steps has its own timeout.</summary>
    private static readonly TimeSpan MaxStartDuration = TimeSpan.FromSeconds(30);

    private volatile TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _isOpen = start is null;
    private volatile string? _obstacle;
    private long _refusingSince;
    private int _waiters;
    private bool _hasLoggedWait;
    private bool _hasDeferred;
    private long _firstDeferrableAt = long.MinValue;
    private long _openCount;

    /// <summary>Whether requests may proceed without calling <see cref="WaitAsync"/>.</summary>
    public bool IsOpen => _isOpen;

    /// <summary>A message that says why the started node cannot join its cluster and what to check, or null.</summary>
    public string? Obstacle => _obstacle;

    /// <summary>Whether the node has waited for its join for so long that it is ready without it. Stays true.</summary>
    public bool IsOverdue { get; set; }

    /// <summary>A task that completes when the node has joined its cluster.</summary>
    public Task Opened => IsOpen ? Task.CompletedTask : ResumeOnCallerContextAsync(_opened.Task);

    /// <inheritdoc cref="NodeContext.IsClient"/>
    public bool IsClient { get; init; }

    /// <summary>The lifetime of the application that embeds this node, or null if there is none.</summary>
    public ApplicationLifetime? Application { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>Whether this client reaches no server, and has been in that state only briefly.</summary>
    public bool IsInBriefOutage => IsClient && Obstacle is not null && RefusalTime < BriefOutageDuration;

    private bool IsApplicationStarting => !IsClient && Application is { Started.IsCancellationRequested: false };

    private TimeSpan RefusalTime => time.GetElapsedTime(Volatile.Read(ref _refusingSince));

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
        if (_obstacle is null) Volatile.Write(ref _refusingSince, time.GetTimestamp());
        if (_opened.Task.IsCompleted) _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _obstacle = obstacle;
        _isOpen = false;
    }

    /// <summary>Starts the node if necessary, and waits for the start. Throws the start's error.</summary>
    public Task StartAsync(CancellationToken cancellationToken) =>
        IsOpen || start is null ? Task.CompletedTask : start().WaitAsync(cancellationToken);

    /// <summary>Returns the error for requests that need the cluster, or null if the node has joined.</summary>
    public CacheException? FindRefusal()
    {
        string summary = IsClient ? "This client reaches no server." : "This node has not joined its cluster yet.";
        return Obstacle is { } obstacle ? new CacheException(CacheFailure.NotJoined, $"{summary} {obstacle}") : null;
    }

    /// <summary>Waits for the gate to open, if the application is starting or a client's outage is brief.</summary>
    /// <param name="timeout">The remaining time of the request, which limits only the wait of a client.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task WaitUntilOpenAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (Obstacle is not { } obstacle || timeout == TimeSpan.Zero) return;
        if (IsApplicationStarting)
        {
            timeout = JoinTimeout - RefusalTime;
            if (!Interlocked.Exchange(ref _hasLoggedWait, true)) NodeLog.WriteAwaitsJoin(Logger, JoinTimeout, obstacle);
        }
        else if (!IsInBriefOutage)
        {
            return;
        }

        try
        {
            if (Interlocked.Increment(ref _waiters) > MaxWaiters || timeout <= TimeSpan.Zero) return;
            CancellationToken stopping = IsClient ? default : Application!.Stopping;
            await Opened.WaitAsync(stopping).CompletesWithinAsync(timeout, time, cancellationToken);
        }
        finally
        {
            Interlocked.Decrement(ref _waiters);
        }
    }

    /// <summary>
    /// Returns whether the application is starting without its cluster, so that a write that can be replayed as a
    /// removal must return without its effect. Such writes first wait for the join, but all of them only once.
    /// </summary>
    /// <param name="timeout">The time from the first call in which the node can still join.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask<bool> MustDeferAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (IsOpen || !IsApplicationStarting) return false;

        Interlocked.CompareExchange(ref _firstDeferrableAt, time.GetTimestamp(), comparand: long.MinValue);
        TimeSpan remaining = timeout - time.GetElapsedTime(Volatile.Read(ref _firstDeferrableAt));

        // A timer can fire early, so some time can remain after the wait has ended.
        if (remaining > TimeSpan.Zero && !Volatile.Read(ref _hasDeferred))
        {
            Task joining = StartAndJoinAsync();
            if (await joining.CompletesWithinAsync(remaining, time, cancellationToken)) await joining;
        }

        if (IsOpen) return false;
        if (!Interlocked.Exchange(ref _hasDeferred, true)) NodeLog.WritesDeferred(Logger);
        return true;

        async Task StartAndJoinAsync()
        {
            await StartAsync(CancellationToken.None);
            await Opened;
        }
    }

    /// <summary>Runs <see cref="StartAsync"/> and, unless the timeout is 0, <see cref="WaitUntilOpenAsync"/>.</summary>
    /// <exception cref="CacheException">The node has started, but has not joined its cluster.</exception>
    public async Task WaitAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        await StartAsync(cancellationToken);
        await WaitUntilOpenAsync(timeout, cancellationToken);
        if (FindRefusal() is { } refusal) throw refusal;
    }

    /// <summary>
    /// Returns how long a synchronous caller must be prepared to wait for a request that takes at most
    /// <paramref name="timeout"/> once the node has started.
    /// </summary>
    public TimeSpan ExtendTimeout(TimeSpan timeout)
    {
        if (IsOpen) return timeout;
        return timeout + MaxStartDuration + (IsApplicationStarting ? JoinTimeout : TimeSpan.Zero);
    }

    // Without this step, a wait with a timeout would resume through the thread pool, which virtual time forbids.
    private static async Task ResumeOnCallerContextAsync(Task task) => await task;
}
