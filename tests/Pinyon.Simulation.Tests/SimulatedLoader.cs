using System.Text;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>One node's loader: takes time, sometimes throws or hangs, and records its results.</summary>
/// <remarks>Ignores its cancellation token: a load that is no longer awaited still completes.</remarks>
/// <param name="node">The node that loads.</param>
/// <param name="process">The node's process.</param>
/// <param name="world">The source of randomness.</param>
/// <param name="origin">The values and their faults.</param>
/// <param name="history">Records each load.</param>
/// <param name="time">The node's clock: a frozen node continues its loads when it resumes.</param>
internal sealed class SimulatedLoader(
    string node, SimulatedProcess process, World world, Origin origin, HistoryRecorder history, TimeProvider time)
{
    public static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);

    private const int LargeValueBytes = 100 << 10;

    private readonly Moment _createdAt = origin.MergesLoads ? history.Now() : default;

    /// <summary>Makes this loader the loader of a group.</summary>
    public void AddTo(GroupOptions group)
    {
        group.Loader = (key, _, _) => LoadAsync(key);
        group.BatchLoader = origin.TakesMany ? LoadManyAsync : null;
        if (origin.MergesLoads)
        {
            group.MergeLoadsBy = static _ => "";
            group.MaxConcurrentLoads = 1;
        }

        group.LoadTimeout = origin.Timeout;
        if (origin.HasFallbacks) group.StaleIfError = TimeSpan.FromSeconds(30);
        if (origin.ChangesWithUpgrades) group.OriginVersion = $"{process.Protocol}";
        group.LoadScheduler = new ImmediateScheduler();
    }

    private async ValueTask<IReadOnlyList<LoadResult>> LoadManyAsync(
        IReadOnlyList<CacheKey> keys, LoadContext context, CancellationToken cancellationToken) =>
        await Task.WhenAll(keys.Select(key => LoadAsync(key).AsTask()));

    private async ValueTask<LoadResult> LoadAsync(CacheKey key)
    {
        // The code of a stopped process runs a little longer, so that its calls end. A real one reaches no origin.
        if (process.IsStopped) throw new InvalidOperationException("The process has stopped.");

        var load = new Operation
        {
            Client = $"loader at {node}",
            Kind = OperationKind.Load,
            Value = world.NextValue(),
            Start = history.Now(),
            End = default,
        };

        // A queued load takes effect when it is requested, which is at an unknown moment before its loader starts.
        if (origin.MergesLoads) load = load with { Start = _createdAt, DisputedUntil = load.Start.Order };
        if (origin.ChangesWithUpgrades) world.Origins.RecordLoad(load.Value!.Value, process.Protocol);
        double mood = world.Random.NextDouble();
        bool throws = mood < origin.Throws;
        bool hangs = !throws && mood < origin.Throws + origin.Hangs;
        await Task.Delay(hangs ? origin.Hanging : world.UpTo(origin.Slowest), time);

        history.Add(key.ToString(), load with
        {
            End = history.Now(),
            Outcome = throws ? OperationOutcome.Failed : OperationOutcome.Acknowledged,
        });
        bool isLarge = origin.LargeValueShare > 0 && world.Random.NextDouble() < origin.LargeValueShare;
        string text = load.Value!.Value.ToString().PadLeft(isLarge ? LargeValueBytes : 0);
        return throws
            ? throw new InvalidOperationException("The origin is down.")
            : LoadResult.Found(Encoding.ASCII.GetBytes(text)) with
            {
                TimeToLive = origin.MaxTimeToLive is { } longest
                    ? world.UpTo(longest) + TimeSpan.FromMilliseconds(1)
                    : null,
                Tags = [SimulatedClient.Tag],
            };
    }
}
