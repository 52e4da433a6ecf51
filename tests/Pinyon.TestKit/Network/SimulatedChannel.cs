using System.Diagnostics.CodeAnalysis;
using Pinyon.Testing.InProcess;

namespace Pinyon.TestKit.Network;

/// <summary>One direction of an in-memory connection. Messages arrive in order, after a latency.</summary>
/// <remarks>Not thread-safe. Use it from one thread, for example under <see cref="VirtualTimeContext"/>.</remarks>
/// <param name="time">The clock that measures the latency.</param>
/// <param name="latency">
/// Returns the latency of the next part. A part that would overtake another arrives together with it.
/// </param>
internal sealed class SimulatedChannel(TimeProvider time, Func<TimeSpan> latency)
{
    private readonly long _began = time.GetTimestamp();
    private readonly Queue<(byte[] Part, bool IsEnd, TimeSpan Due)> _travelling = [];
    private readonly Queue<byte[]> _arrived = [];
    private ITimer? _timer;
    private TaskCompletionSource? _waiting;
    private TimeSpan _lastDue;
    private bool _isOpen = true;
    private bool _isEndSent;
    private bool _hasEnded;

    /// <summary>The speed of the link. Its buffers are unlimited, so a sender never waits.</summary>
    public double BytesPerSecond { get; init; } = double.PositiveInfinity;

    /// <summary>Whether parts are delivered now. While false, they are held back.</summary>
    public bool IsOpen
    {
        get => _isOpen;
        set
        {
            _isOpen = value;
            Arrive();
        }
    }

    /// <summary>Whether the receiver has read everything, or the channel is broken.</summary>
    public bool IsOver => _hasEnded && _arrived.Count == 0;

    public void Send(byte[] part) => Send(part, isEnd: false);

    /// <summary>Closes the channel after the parts that were already sent.</summary>
    public void End() => Send([], isEnd: true);

    /// <summary>Drops the parts in flight and all parts that are sent later.</summary>
    public void Break()
    {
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
    public bool TryTake([MaybeNullWhen(false)] out byte[] part) => _arrived.TryDequeue(out part);

    private void Send(byte[] part, bool isEnd)
    {
        if (_isEndSent) return;
        _isEndSent = isEnd;
        TimeSpan due = time.GetElapsedTime(_began) + latency();
        _lastDue = (due > _lastDue ? due : _lastDue) + TimeSpan.FromSeconds(part.Length / BytesPerSecond);
        _travelling.Enqueue((part, isEnd, _lastDue));
        if (_travelling.Count == 1) Arrive();
    }

    private void Arrive()
    {
        while (_isOpen && _travelling.TryPeek(out (byte[] Part, bool IsEnd, TimeSpan Due) next))
        {
            TimeSpan left = next.Due - time.GetElapsedTime(_began);
            if (left > TimeSpan.Zero)
            {
                _timer ??= time.CreateTimer(
                    static channel => ((SimulatedChannel)channel!).Arrive(), this, Timeout.InfiniteTimeSpan,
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
    }

    private void Wake()
    {
        TaskCompletionSource? waiting = _waiting;
        _waiting = null;
        waiting?.TrySetResult();
    }
}
