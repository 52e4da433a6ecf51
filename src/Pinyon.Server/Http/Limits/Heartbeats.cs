using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Replaces Kestrel's connection heartbeat with one that spreads the timeout checks of all connections evenly over each
/// second.
/// </summary>
/// <remarks>
/// Kestrel checks all connections in one pass, once a second. When a thousand slow clients time out together, that pass
/// closes them all and delays every other request by 50 ms. This class divides the connections into buckets and checks
/// one bucket per timer tick, so each connection is still checked once a second.
/// </remarks>
/// <param name="time">The clock for the timer.</param>
/// <param name="logger">Receives exceptions that a timeout check throws.</param>
internal sealed partial class Heartbeats(TimeProvider time, ILogger<Heartbeats> logger) : IDisposable
{
    private const int Parts = 50;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1) / Parts;

    private readonly ConcurrentDictionary<Heartbeat, bool>[] _parts = [.. Enumerable.Range(0, Parts).Select(_ =>
        new ConcurrentDictionary<Heartbeat, bool>(concurrencyLevel: 1, capacity: 31))];

    private readonly Lock _lock = new();
    private ITimer? _timer; // Runs only while there are connections.
    private int _count;
    private int _newest;
    private int _checked;

    /// <summary>
    /// Adds middleware to an endpoint so that its connections use this heartbeat instead of Kestrel's.
    /// </summary>
    public void Use(ListenOptions listen) => listen.Use(next => async connection =>
    {
        using Heartbeat heartbeat = Begin();
        connection.Features.Set<IConnectionHeartbeatFeature>(heartbeat);
        await next(connection);
    });

    /// <summary>
    /// Registers a new connection. Its timeouts are checked once a second until the returned object is disposed.
    /// </summary>
    public Heartbeat Begin()
    {
        lock (_lock)
        {
            if (_count++ == 0) _timer = time.CreateTimer(_ => CheckNext(), null, Interval, Interval);
            _newest = (_newest + 1) % Parts;
            return new Heartbeat(this, _parts[_newest]);
        }
    }

    public void Dispose() => _timer?.Dispose();

    private void End()
    {
        lock (_lock)
        {
            if (--_count == 0) _timer?.Dispose();
        }
    }

    private void CheckNext()
    {
        int part = (int)((uint)Interlocked.Increment(ref _checked) % Parts);
        foreach ((Heartbeat heartbeat, _) in _parts[part])
        {
            try
            {
                heartbeat.Check();
            }
            catch (Exception fault)
            {
                LogFailed(logger, fault); // An unhandled exception in a timer callback would terminate the process.
            }
        }
    }

    [LoggerMessage(1, LogLevel.Error, "Failed to check the timeouts of a client connection.")]
    private static partial void LogFailed(ILogger logger, Exception fault);

    /// <summary>
    /// The heartbeat feature of one connection. It holds the timeout checks that Kestrel has registered for the
    /// connection.
    /// </summary>
    internal sealed class Heartbeat : IConnectionHeartbeatFeature, IDisposable
    {
        private readonly Heartbeats _all;
        private readonly ConcurrentDictionary<Heartbeat, bool> _part;
        private Action? _check;

        internal Heartbeat(Heartbeats all, ConcurrentDictionary<Heartbeat, bool> part)
        {
            _all = all;
            _part = part;
            part.TryAdd(this, true);
        }

        public void OnHeartbeat(Action<object> action, object state) => _check += () => action(state);

        public void Dispose()
        {
            _part.TryRemove(this, out _);
            _all.End();
        }

        internal void Check() => _check?.Invoke();
    }
}
