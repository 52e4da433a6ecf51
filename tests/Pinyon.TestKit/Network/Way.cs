using System.Diagnostics.CodeAnalysis;
using Pinyon.Testing.InProcess;

namespace Pinyon.TestKit.Network;

/// <summary>One direction of a connection in memory: what is sent arrives later, in the same order.</summary>
/// <remarks>Not thread-safe: for code that runs on one thread, as under <see cref="VirtualTimeContext"/>.</remarks>
/// <param name="time">The clock of the latency.</param>
/// <param name="latency">How long the next part travels; one that would overtake another arrives with it.</param>
internal sealed class Way<T>(TimeProvider time, Func<TimeSpan> latency) : IWay
{
    private readonly long _began = time.GetTimestamp();
    private readonly Queue<(T Part, bool IsEnd, TimeSpan Due)> _travelling = [];
    private readonly Queue<T> _arrived = [];
    private ITimer? _timer;
    private TaskCompletionSource? _waiting;
    private TimeSpan _lastDue;
    private bool _isOpen = true;
    private bool _isEndSent;
    private bool _hasEnded;

    public bool IsOpen
    {
        get => _isOpen;
        set
        {
            _isOpen = value;
            Arrive();
        }
    }

    public bool IsOver => _hasEnded && _arrived.Count == 0;

    /// <summary>Called when the end arrives.</summary>
    public Action? Ended { get; set; }

    public void Send(T part) => Send(part, isEnd: false);

    /// <summary>Closes this direction behind everything that was sent.</summary>
    public void End() => Send(default!, isEnd: true);

    /// <summary>Why it was broken, if that is known.</summary>
    public Exception? Fault { get; private set; }

    public void Break(Exception? fault = null)
    {
        Fault ??= fault;
        _isEndSent = true;
        _travelling.Clear();
        _arrived.Clear();
        Finish();
    }

    /// <summary>Waits for the next part.</summary>
    /// <returns>False: none comes any more.</returns>
    public async ValueTask<bool> WaitAsync(CancellationToken cancellationToken = default)
    {
        while (_arrived.Count == 0 && !_hasEnded)
        {
            // The reader may continue within Wake: with an asynchronous source, WaitAsync would use the thread pool.
            _waiting = new TaskCompletionSource();
            await _waiting.Task.WaitAsync(cancellationToken);
        }

        return _arrived.Count > 0;
    }

    /// <summary>Takes a part that has arrived.</summary>
    public bool TryTake([MaybeNullWhen(false)] out T part) => _arrived.TryDequeue(out part);

    private void Send(T part, bool isEnd)
    {
        if (_isEndSent) return;
        _isEndSent = isEnd;
        TimeSpan due = time.GetElapsedTime(_began) + latency();
        _lastDue = due > _lastDue ? due : _lastDue;
        _travelling.Enqueue((part, isEnd, _lastDue));
        if (_travelling.Count == 1) Arrive();
    }

    private void Arrive()
    {
        while (_isOpen && _travelling.TryPeek(out (T Part, bool IsEnd, TimeSpan Due) next))
        {
            TimeSpan left = next.Due - time.GetElapsedTime(_began);
            if (left > TimeSpan.Zero)
            {
                _timer ??= time.CreateTimer(
                    static way => ((Way<T>)way!).Arrive(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
                _timer.Change(left, Timeout.InfiniteTimeSpan);
                return;
            }

            _travelling.Dequeue();
            if (next.IsEnd)
            {
                Finish();
                return;
            }

            _arrived.Enqueue(next.Part);
            Wake();
        }
    }

    private void Finish()
    {
        if (_hasEnded) return;
        _hasEnded = true;
        _timer?.Dispose();
        Wake();
        Ended?.Invoke();
    }

    private void Wake()
    {
        TaskCompletionSource? waiting = _waiting;
        _waiting = null;
        waiting?.TrySetResult();
    }
}
