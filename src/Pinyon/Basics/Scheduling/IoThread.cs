using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Pinyon.Scheduling;

/// <summary>
/// A thread that waits for the sockets of many connections, and runs each ready connection itself. A request therefore
/// costs one read and one write, and no switch between threads. See docs/internals/storage.md#threads.
/// </summary>
/// <remarks>
/// The thread is also a synchronization context, which decides where code continues after an <c>await</c>. Code that
/// started here resumes here, so it does not need the thread pool, which an application may have blocked. Code that
/// started elsewhere, such as an application's, is never resumed here, because .NET does not run it inline on another
/// context. All code on this thread must be brief, and must call <see cref="LeaveAsync"/> before any other work.
/// </remarks>
internal sealed class IoThread : PinyonContext
{
    private const long NotRunning = StallWatchdog.Idle;

    private readonly ConcurrentQueue<(SendOrPostCallback Callback, object? State)> _posted = new();
    private readonly WriteCoalescer _coalescer = new();
    private readonly Thread _thread;
    private ContinuationBatch? _callers;
    private long _turnStartedAt = NotRunning;
    private int _readyCount;
    private bool _isSleeping;

    /// <summary>Starts the thread, which runs until the process ends.</summary>
    public IoThread(string name, ISocketPoller poller)
    {
        Poller = poller;
        _thread = new Thread(Run) { IsBackground = true, Name = name };
        _thread.UnsafeStart();
    }

    /// <summary>The sockets that this thread serves.</summary>
    public ISocketPoller Poller { get; }

    /// <summary>Whether the caller runs on any I/O thread, and would continue there after an <c>await</c>.</summary>
    public static bool IsInUse => Current is IoThread;

    /// <summary>Whether the caller runs on this thread.</summary>
    public bool IsCurrent => Environment.CurrentManagedThreadId == _thread.ManagedThreadId;

    /// <summary>Whether the caller is one of several ready connections that this thread is running.</summary>
    public bool IsRunningSeveral => _readyCount > 1 && Current == this;

    /// <summary>Whether this turn runs other connections or posted callbacks too. Call it only on this thread.</summary>
    public bool HasOtherWork => _readyCount > 1 || !_posted.IsEmpty;

    /// <summary>The timestamp at which the current turn began, or 0 while the thread waits for its sockets.</summary>
    public long TurnStartedAt => Volatile.Read(ref _turnStartedAt);

    /// <summary>How long the thread has not looked at its sockets, or zero while it waits for them.</summary>
    public TimeSpan TurnDuration => TurnStartedAt is not NotRunning and var startedAt
        ? TimeProvider.System.GetElapsedTime(startedAt)
        : TimeSpan.Zero;

    /// <summary>
    /// Yields like <see cref="Task.Yield"/>, but never continues on an I/O thread. The rest of the calling method runs
    /// on the thread pool instead, and its caller still resumes where it started.
    /// </summary>
    public static YieldAwaitable LeaveAsync()
    {
        // The runtime restores the thread's context when the calling method suspends.
        if (Current is IoThread) SetSynchronizationContext(null);
        return Task.Yield();
    }

    /// <summary>Continues the calling method on this thread. Its caller still resumes where it started.</summary>
    public YieldAwaitable EnterAsync()
    {
        SetSynchronizationContext(this);
        return Task.Yield();
    }

    /// <summary>
    /// Resumes a caller that waits for a reply: on its context, or else on the thread pool. Only a caller with an
    /// <see cref="InlineContext"/> continues on this stack.
    /// </summary>
    public static void Resume(IThreadPoolWorkItem caller, SynchronizationContext? context)
    {
        if (context is InlineContext) InlineContext.Continue(caller);
        else if (context is not null) context.Post(static state => ((IThreadPoolWorkItem)state!).Execute(), caller);
        else if (Current is IoThread thread) thread.ResumeOnThreadPool(caller);
        else ThreadPool.UnsafeQueueUserWorkItem(caller, preferLocal: false);
    }

    /// <summary>Runs a callback on this thread, after the sockets that are ready now. It must not throw.</summary>
    public override void Post(SendOrPostCallback d, object? state)
    {
        _posted.Enqueue((d, state));
        if (!IsCurrent && Interlocked.Exchange(ref _isSleeping, false)) Poller.Wake();
    }

    public override SynchronizationContext CreateCopy() => this;

    private void ResumeOnThreadPool(IThreadPoolWorkItem caller)
    {
        Invariant.Assert(IsCurrent, "Only an I/O thread adds callers to its batch.");
        while (_callers?.TryAdd(caller) is not true) _callers = new ContinuationBatch(this);
    }

    private void Run()
    {
        while (true)
        {
            // 1. Wait for sockets. Either Post sees the flag, or this thread sees the posted callback.
            Volatile.Write(ref _turnStartedAt, NotRunning);
            Interlocked.Exchange(ref _isSleeping, true);
            int timeout = _callers is null ? Timeout.Infinite : TimeSlice.Milliseconds;
            _readyCount = Poller.Wait(_posted.IsEmpty ? timeout : 0);
            Volatile.Write(ref _isSleeping, false);
            Volatile.Write(ref _turnStartedAt, TimeProvider.System.GetTimestamp());

            // 2. Run the ready connections, and then the code that waited for them or for other threads.
            _coalescer.Begin();
            SetSynchronizationContext(this);
            Poller.NotifyReady();
            _readyCount = 0;
            RunPosted();

            // 3. Send the frames that they wrote to each member in one socket write, and resume the callers.
            _coalescer.Flush();
            _callers?.Advance();
            if (_callers is { IsClosed: true }) _callers = null;
        }
    }

    // Callbacks post further callbacks, so the sockets get their turn after a time slice.
    private void RunPosted()
    {
        if (_posted.IsEmpty) return;
        long endsAt = TimeProvider.System.GetTimestamp() + TimeSlice.GetTicks(TimeProvider.System);
        while (_posted.TryDequeue(out var next))
        {
            SetSynchronizationContext(this);
            next.Callback(next.State);
            if (!_posted.IsEmpty && TimeProvider.System.GetTimestamp() > endsAt) return;
        }
    }
}
