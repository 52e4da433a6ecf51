using System.Diagnostics.CodeAnalysis;
using Pinyon.Testing.InProcess;

namespace Pinyon.TestKit.Network;

/// <summary>One direction of an in-memory connection. Messages arrive in order, after a latency.</summary>
/// <remarks>Not thread-safe. Use it from one thread, for example under <see cref="VirtualTimeContext"/>.</remarks>
/// <param name="time">The clock that measures the latency.</param>
/// <param name="latency">
/// Returns the latency of the next part. A part that would overtake another arrives together with it.
/// </param>
internal sealed class SimulatedChannel<T>(TimeProvider time, Func<TimeSpan> latency) : ISimulatedChannel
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

    /// <summary>Called when the end of the stream arrives.</summary>
    public Action? Ended { get; set; }

    public void Send(T part) => Send(part, isEnd: false);

    /// <summary>Closes the channel after the parts that were already sent.</summary>
    public void End() => Send(default!, isEnd: true);

    /// <summary>The reason why the channel was broken, if known.</summary>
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
    /// <returns>False if no more parts will arrive.</returns>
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
                    static channel => ((SimulatedChannel<T>)channel!).Arrive(), this, Timeout.InfiniteTimeSpan,
                    Timeout.InfiniteTimeSpan);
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
