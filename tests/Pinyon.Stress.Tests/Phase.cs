using System.Collections.Concurrent;
using Pinyon.Stress.Tests.Routes;

namespace Pinyon.Stress.Tests;

/// <summary>Runs concurrent callers on a few routes with one mishap, and judges the outcome of every call.</summary>
internal sealed class Phase(Mishap mishap, Route[] routes, ClusterLog log)
{
    private const int CallerCount = 32;

    /// <summary>One call in this many suffers the mishap. The other calls must not notice.</summary>
    private const int MishapPeriod = 6;

    private const int WritePeriod = 4;
    private const int MaxReportedFaults = 10;

    /// <summary>The time after the end of the phase by which every call must have ended.</summary>
    private static readonly TimeSpan WatchdogTimeout = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan ComputeTime = TimeSpan.FromMicroseconds(200);

    /// <summary>The route and the keys of each caller's running call.</summary>
    private readonly (Route Route, Call Call, string Operation)?[] _running = new (Route, Call, string)?[CallerCount];
    private readonly ConcurrentDictionary<string, int> _outcomes = [];
    private readonly ConcurrentDictionary<Route, bool> _routesWithHits = [];
    private readonly ConcurrentQueue<string> _faults = [];
    private volatile bool _isEnding;

    public string Name => string.Join(", ", routes.Select(route => route.Name));

    /// <summary>The number of calls with each outcome.</summary>
    public string Summary =>
        string.Join(", ", _outcomes.OrderByDescending(each => each.Value).Select(each => $"{each.Value} {each.Key}"));

    public bool HasFailedWith(Failure failure) => _outcomes.ContainsKey($"{failure}");

    /// <summary>Runs the callers for at least <paramref name="duration"/>, and returns the faults.</summary>
    public async Task<string[]> RunAsync(TimeSpan duration, int seed)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        var callers = Task.WhenAll(
            Enumerable.Range(0, CallerCount).Select(caller => Task.Run(() => RunCallerAsync(caller, seed), token)));

        // On a slow machine, the phase lasts until each route is warm, and has returned a value.
        long start = TimeProvider.System.GetTimestamp();
        while (_faults.IsEmpty && !callers.IsCompleted)
        {
            TimeSpan elapsed = TimeProvider.System.GetElapsedTime(start);
            if (elapsed > duration && routes.All(route => route.IsWarm && _routesWithHits.ContainsKey(route))) break;
            if (elapsed > duration + WatchdogTimeout) _faults.Enqueue("a route has not been exercised");
            await Task.Delay(PollInterval, TimeProvider.System, token);
        }

        _isEnding = true;
        if (await callers.CompletesWithinAsync(WatchdogTimeout, TimeProvider.System, token)) await callers;
        IEnumerable<string> hanging = _running.OfType<(Route Route, Call Call, string Operation)>()
            .Select(each => $"{each.Route.Name}: the {each.Operation} of {each.Call.Key.Name} never ended");
        return [.. _faults.Take(MaxReportedFaults), .. hanging];
    }

    private bool IsExplained(Failure failure) => failure switch
    {
        Failure.Cancelled => true,
        Failure.Injected => mishap is Mishap.Throw,
        Failure.TimedOut or Failure.Busy => mishap is Mishap.TimeOut,
        Failure.OutcomeUnknown => mishap is Mishap.TimeOut or Mishap.Disconnect,
        Failure.OwnerUnreachable => mishap is Mishap.Disconnect || log.HasFailedOver,
        Failure.ConnectionLost => mishap is Mishap.Disconnect,
        _ => false,
    };

    private async Task RunCallerAsync(int caller, int seed)
    {
        var random = new Random((seed * CallerCount) + caller);
        while (!_isEnding)
        {
            Route route = routes[random.Next(routes.Length)];
            if (route.IsAlone) await Task.Yield();
            bool hasMishap = random.Next(MishapPeriod) == 0;
            if (mishap is Mishap.Compute && random.Next(2) == 0) Delays.Compute(ComputeTime);

            int node = caller % route.NodeCount;
            TrackedKey[] keys = [.. random.GetItems(route.GetKeys(node), random.Next(route.MaxKeys) + 1).Distinct()];
            bool isWrite = random.Next(WritePeriod) == 0;
            if (isWrite) keys = [.. keys.Where(key => key.TryBeginWrite())];
            if (keys.Length == 0) continue;

            var call = new Call(keys, node, hasMishap ? mishap : null, random);
            _running[caller] = (route, call, isWrite ? "set" : "get");
            string outcome = await CallAsync(route, call, isWrite);
            _running[caller] = null;
            _outcomes.AddOrUpdate(outcome, 1, static (_, count) => count + 1);

            // A real client pauses while it has no connection, whose calls fail without waiting.
            if (outcome is nameof(Failure.ConnectionLost)) await Task.Delay(PollInterval, TimeProvider.System);
        }
    }

    private async ValueTask<string> CallAsync(Route route, Call call, bool isWrite)
    {
        bool isAcknowledged = false;
        try
        {
            if (!isWrite) return await GetAsync(route, call);
            await route.SetAsync(call);
            isAcknowledged = true;
            return "sets";
        }
        catch (Exception error)
        {
            Failure failure = Failures.Classify(error, call);
            if (!IsExplained(failure)) _faults.Enqueue($"{route.Name}: {call.Key.Name} failed: {error}");
            return $"{failure}";
        }
        finally
        {
            if (mishap is Mishap.Overwrite) call.OverwriteBuffers();
            if (isWrite) Array.ForEach(call.Keys, key => key.EndWrite(isAcknowledged));
        }
    }

    private async ValueTask<string> GetAsync(Route route, Call call)
    {
        long[] acknowledged = Array.ConvertAll(call.Keys, static key => key.Acknowledged);
        ReadOnlyMemory<byte>?[] values = await route.GetAsync(call);
        values.Length.ShouldBe(call.Keys.Length);
        string outcome = "gets";
        for (int i = 0; i < values.Length; i++)
        {
            TrackedKey key = call.Keys[i];
            string? staleness = null;
            if (values[i] is not { } value)
            {
                if (acknowledged[i] > 0 && !route.Evicts) staleness = $"{key.Name} is missing after a write";
            }
            else if (key.FindDamage(value.Span) is { } damage)
            {
                _faults.Enqueue($"{route.Name}: {damage}");
            }
            else
            {
                _routesWithHits.TryAdd(route, true);
                staleness = key.FindStaleness(value.Span, acknowledged[i]);
            }

            if (staleness is null) continue;
            if (log.HasFailedOver) outcome = "stale or missing after a failover";
            else _faults.Enqueue($"{route.Name}: {staleness}");
        }

        return outcome;
    }
}
