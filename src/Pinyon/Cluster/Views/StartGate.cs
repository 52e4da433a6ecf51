using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Diagnostics;

namespace Pinyon.Views;

/// <summary>
/// Holds the node's <see cref="NodePhase"/>, and keeps callers away from the cache in every phase but
/// <see cref="NodePhase.Serving"/>. This class is thread-safe.
/// </summary>
/// <remarks>
/// The first requests of an embedded node start that node and wait for the start, so an application can use the cache
/// without starting its host. <see cref="PhasePolicy"/> decides about the requests that remain afterwards.
/// </remarks>
/// <param name="start">
/// Starts the node, or returns the task of the start that has already begun. If null, no request waits for a start.
/// </param>
/// <param name="time">The clock for waits.</param>
internal sealed class StartGate(Func<Task>? start, TimeProvider time)
{
    //   a member   Starting ──► Waiting ──► Serving ◄──► CutOff
    //   a client   Starting ──► Serving ◄──► Reconnecting ──► Disconnected ──► Serving
    //
    // HostStarting and Disconnected are not stored, because they follow from the application's state and from time.

    /// <summary>The most requests that wait for a connection or a join. Further requests are refused at once.</summary>
    public const int MaxWaiters = 4096;

    /// <summary>The duration of an outage after which calls fail at once, instead of waiting for its end.</summary>
    public static readonly TimeSpan BriefOutageDuration = TimeSpan.FromSeconds(10);

    /// <summary>The total time for which the writes of a starting application wait for its node to join.</summary>
    public static readonly TimeSpan JoinTimeout = TimeSpan.FromMinutes(5);

    /// <summary>An upper bound on the duration of a start, each of whose steps has its own timeout.</summary>
    private static readonly TimeSpan MaxStartDuration = TimeSpan.FromSeconds(30);

    private readonly OrderedLock _lock = new();
    private volatile State _state = new(start is null ? NodePhase.Serving : NodePhase.Starting);
    private volatile TaskCompletionSource _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private string? _cutOffReason;
    private int _waiters;
    private bool _hasLoggedWait;
    private bool _hasDeferred;
    private long _firstDeferrableAt = long.MinValue;
    private long _openCount;

    public NodePhase Phase => _state.Phase switch
    {
        NodePhase.Serving => NodePhase.Serving,
        _ when !IsClient && Application is { Started.IsCancellationRequested: false } => NodePhase.HostStarting,
        NodePhase.Reconnecting when RefusalTime >= BriefOutageDuration => NodePhase.Disconnected,
        var stored => stored,
    };

    /// <summary>Whether requests may proceed without calling <see cref="WaitAsync"/>.</summary>
    public bool IsOpen => _state.Phase is NodePhase.Serving;

    /// <summary>Whether the member is cut off, even if its application is still starting.</summary>
    public bool IsCutOff => _state.Phase is NodePhase.CutOff;

    /// <summary>A message that says why the started node cannot use its cluster and what to check, or null.</summary>
    public string? Obstacle => _state.Obstacle;

    /// <summary>Whether the node has waited for its join for so long that it is ready without it. Stays true.</summary>
    public bool IsOverdue { get; set; }

    /// <summary>A task that completes when the node serves.</summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task Opened
    {
        get
        {
            using (_lock.Enter()) return IsOpen ? Task.CompletedTask : ResumeOnCallerContextAsync(_opened.Task);
        }
    }

    /// <inheritdoc cref="NodeContext.IsClient"/>
    public bool IsClient { get; init; }

    /// <inheritdoc cref="PinyonNodeOptions.WaitForJoin"/>
    public bool WaitsForJoin { private get; init; }

    /// <summary>Whether the node may not know its members yet. Only a gate without a start is open then.</summary>
    public bool IsBeforeJoin => WaitsForJoin && OpenCount == 0;

    /// <summary>The lifetime of the application that embeds this node, or null if there is none.</summary>
    public ApplicationLifetime? Application { get; init; }

    public ILogger Logger { get; init; } = NullLogger.Instance;

    /// <summary>The number of times that the node has begun to serve, which tells one outage from the next.</summary>
    public long OpenCount => Volatile.Read(ref _openCount);

    private TimeSpan RefusalTime => time.GetElapsedTime(_state.RefusingSince);

    /// <summary>Records that the member has joined, or that the client reaches a server.</summary>
    public void BecomeConnected()
    {
        using (_lock.Enter()) BecomeLocked(_cutOffReason is null ? NodePhase.Serving : NodePhase.CutOff, _cutOffReason);
    }

    /// <summary>Records that the member cannot join yet, or that the client reaches no server.</summary>
    public void BecomeBlocked(string obstacle)
    {
        using (_lock.Enter()) BecomeLocked(IsClient ? NodePhase.Reconnecting : NodePhase.Waiting, obstacle);
    }

    /// <summary>Records why the member is cut off, or with null that it is not. It applies from the join on.</summary>
    public void SetCutOff(string? reason)
    {
        using (_lock.Enter())
        {
            if (reason == _cutOffReason) return;
            _cutOffReason = reason;
            if (IsOpen || IsCutOff) BecomeConnected();
        }
    }

    /// <summary>Returns what a call does now.</summary>
    public Admission Decide(CallKind call) => PhasePolicy.Decide(Phase, call);

    /// <summary>Starts the node if necessary, and waits for the start. Throws the start's error.</summary>
    public Task StartAsync(CancellationToken cancellationToken) =>
        IsOpen || start is null ? Task.CompletedTask : start().WaitAsync(cancellationToken);

    /// <summary>Returns the error for requests that need the cluster, or null if nothing keeps them from it.</summary>
    public CacheException? FindRefusal() => _state switch
    {
        { Obstacle: null } => null,
        { Phase: NodePhase.CutOff } state => CreateRefusal("Nothing was read or applied.", state),
        { Phase: NodePhase.Waiting } state => CreateRefusal("This node has not joined its cluster yet.", state),
        var state => CreateRefusal("This client reaches no server.", state),
    };

    /// <summary>Waits for the gate to open, if the call is one that waits in the present phase.</summary>
    /// <param name="call">The kind of call.</param>
    /// <param name="timeout">The remaining time of the request, which limits only the wait of a client.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async Task WaitUntilOpenAsync(CallKind call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (Obstacle is not { } obstacle || Decide(call) is not Admission.Wait) return;
        if (!IsClient)
        {
            timeout = JoinTimeout - RefusalTime;
            if (!Interlocked.Exchange(ref _hasLoggedWait, true)) NodeLog.WriteAwaitsJoin(Logger, JoinTimeout, obstacle);
        }

        if (timeout <= TimeSpan.Zero) return;
        CancellationToken stopping = IsClient ? default : Application!.Stopping;
        await WaitWithinLimitAsync(
            () => Opened.WaitAsync(stopping).CompletesWithinAsync(timeout, time, cancellationToken));
    }

    /// <summary>Runs a request's wait, or returns false at once if <see cref="MaxWaiters"/> are waiting.</summary>
    public async ValueTask<bool> WaitWithinLimitAsync(Func<ValueTask<bool>> wait)
    {
        try
        {
            return Interlocked.Increment(ref _waiters) <= MaxWaiters && await wait();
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
        if (Decide(CallKind.ReplayableWrite) is not Admission.Defer) return false;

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

    /// <summary>Runs <see cref="StartAsync"/> and <see cref="WaitUntilOpenAsync"/>.</summary>
    /// <exception cref="CacheException">The node has started, but cannot use its cluster.</exception>
    public async Task WaitAsync(CallKind call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        await StartAsync(cancellationToken);
        await WaitUntilOpenAsync(call, timeout, cancellationToken);
        if (FindRefusal() is { } refusal) throw refusal;
    }

    /// <summary>
    /// Returns how long a synchronous caller must be prepared to wait for a request that takes at most
    /// <paramref name="timeout"/> once the node has started.
    /// </summary>
    public TimeSpan ExtendTimeout(TimeSpan timeout) => Phase switch
    {
        NodePhase.Serving => timeout,
        NodePhase.HostStarting => timeout + MaxStartDuration + JoinTimeout,
        _ => timeout + MaxStartDuration,
    };

    private static CacheException CreateRefusal(string summary, State state) =>
        new(CacheFailure.NotJoined, $"{summary} {state.Obstacle}");

    // Without this step, a wait with a timeout would resume through the thread pool, which virtual time forbids.
    private static async Task ResumeOnCallerContextAsync(Task task) => await task;

    private void BecomeLocked(NodePhase phase, string? obstacle)
    {
        bool opens = phase is NodePhase.Serving;
        if (opens) Interlocked.Increment(ref _openCount);
        else if (_opened.Task.IsCompleted) _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _state = new State(phase, obstacle, _state.Obstacle is null ? time.GetTimestamp() : _state.RefusingSince);
        if (opens) _opened.TrySetResult();
    }

    private sealed record State(NodePhase Phase, string? Obstacle = null, long RefusingSince = 0);
}
