using System.Collections.Concurrent;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Runs Kestrel's once-a-second timeout checks of client connections (its "heartbeat"), but spreads them evenly over
/// each second. Kestrel has no setting for this. See docs/internals/decisions/15-kestrel-limits.md.
/// </summary>
/// <remarks>
/// Kestrel checks all connections in one pass, once a second. When a thousand slow clients time out together, that pass
/// closes them all and delays every other request by 50 ms. This class divides the connections into buckets and checks
/// one bucket per timer tick, so each connection is still checked once a second.
/// </remarks>
/// <param name="time">The clock for the timer.</param>
/// <param name="logger">Receives exceptions that a timeout check throws.</param>
internal sealed partial class HeartbeatScheduler(TimeProvider time, ILogger<HeartbeatScheduler> logger) : IDisposable
{
    private const int BucketCount = 50;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1) / BucketCount;

    private readonly ConcurrentDictionary<Heartbeat, bool>[] _buckets = [.. Enumerable.Range(0, BucketCount).Select(_ =>
        new ConcurrentDictionary<Heartbeat, bool>(concurrencyLevel: 1, capacity: 31))];

    private readonly Lock _lock = new();
    private ITimer? _timer; // Runs only while there are connections.
    private int _connectionCount;
    private int _lastAssignedBucket;
    private int _tickCount;

    /// <summary>
    /// Adds middleware to an endpoint so that this scheduler, instead of Kestrel, runs the periodic timeout checks of
    /// the endpoint's connections.
    /// </summary>
    public void ConfigureEndpoint(ListenOptions listen) => listen.Use(next => async connection =>
    {
        using Heartbeat heartbeat = Register();
        connection.Features.Set<IConnectionHeartbeatFeature>(heartbeat);
        await next(connection);
    });

    /// <summary>
    /// Registers a new connection. Its timeouts are checked once a second until the returned object is disposed.
    /// </summary>
    public Heartbeat Register()
    {
        lock (_lock)
        {
            if (_connectionCount++ == 0) _timer = time.CreateTimer(_ => CheckNextBucket(), null, Interval, Interval);
            _lastAssignedBucket = (_lastAssignedBucket + 1) % BucketCount;
            return new Heartbeat(this, _buckets[_lastAssignedBucket]);
        }
    }

    public void Dispose() => _timer?.Dispose();

    private void Unregister()
    {
        lock (_lock)
        {
            if (--_connectionCount == 0) _timer?.Dispose();
        }
    }

    private void CheckNextBucket()
    {
        int bucket = (int)((uint)Interlocked.Increment(ref _tickCount) % BucketCount);
        foreach ((Heartbeat heartbeat, _) in _buckets[bucket])
        {
            try
            {
                heartbeat.Check();
            }
            catch (Exception exception)
            {
                // Log the exception and continue. If it escaped from this timer callback, the process would terminate.
                LogFailed(logger, exception);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Error, "Failed to check the timeouts of a client connection.")]
    private static partial void LogFailed(ILogger logger, Exception exception);

    /// <summary>
    /// The heartbeat feature of one connection. It holds the timeout checks that Kestrel has registered for the
    /// connection.
    /// </summary>
    internal sealed class Heartbeat : IConnectionHeartbeatFeature, IDisposable
    {
        private readonly HeartbeatScheduler _scheduler;
        private readonly ConcurrentDictionary<Heartbeat, bool> _bucket;
        private Action? _check;

        internal Heartbeat(HeartbeatScheduler scheduler, ConcurrentDictionary<Heartbeat, bool> bucket)
        {
            _scheduler = scheduler;
            _bucket = bucket;
            bucket.TryAdd(this, true);
        }

        public void OnHeartbeat(Action<object> action, object state) => _check += () => action(state);

        public void Dispose()
        {
            _bucket.TryRemove(this, out _);
            _scheduler.Unregister();
        }

        internal void Check() => _check?.Invoke();
    }
}
