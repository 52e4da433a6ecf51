using System.Text;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Reads, sets and deletes the same few keys as all other clients, and records the results.</summary>
internal sealed class SimulatedClient(string name, World world, HistoryRecorder history, IReadOnlyList<string> keys)
{
    /// <summary>The share of updates among the writes, in scenarios with updates.</summary>
    private const double UpdateShare = 0.5;

    /// <summary>The tag of all values in a world with loaders.</summary>
    public const string Tag = "tree";

    private const double WaitsForFrozen = 0.2;

    /// <summary>The size range of a large value. The limit of a peer connection is 64 KB.</summary>
    private const int MinLargeValueBytes = 60 << 10, MaxLargeValueBytes = 150 << 10;

    private double _largeValueShare;

    private SimulatedNode? _target;

    private long _sentAt;

    private bool _mayFail;

    private int _oldestOrigin;

    /// <summary>Whether the response is lost because the target process has stopped since the request.</summary>
    private bool IsAnswerLost => _target is { Process.IsStopped: true };

    /// <summary>
    /// Whether the target node was frozen during the request. The failover guarantee does not cover that case.
    /// </summary>
    private bool WasFrozen => _target is { Time: var time } && (time.IsFrozen || time.ThawedAt > _sentAt);

    public async Task RunAsync(Scenario scenario)
    {
        _largeValueShare = scenario.LargeValueShare;
        for (int i = 0; i < scenario.Operations; i++)
        {
            await world.PauseAsync(scenario.MaxPause);
            SimulatedNode node = world.AnyCaller();
            if (node.Time.IsFrozen && world.Random.NextDouble() > WaitsForFrozen)
            {
                node = world.AnyNode(except: node);
            }

            await node.Time.WhenRunningAsync();
            node = world.NodeAfter(node);
            if (scenario.HasPipelines)
            {
                await new PipelineRequest(this, world, history, node, keys).SendAsync();
                continue;
            }

            string key = keys[world.Random.Next(keys.Count)];
            bool isGet = world.Random.NextDouble() < scenario.MoreGets;
            bool isUpdate = scenario.Updates is not Updates.None && world.Random.NextDouble() < UpdateShare;
            await (scenario.Factories is not null ? new HybridRequest(this, world, history, node, key).SendAsync(isGet)
                : isGet ? GetAsync(node, key)
                : isUpdate ? new UpdateRequest(this, world, history, node, key).SendAsync(scenario.Updates)
                : SendAsync(node, key));
        }
    }

    /// <summary>Reads every key through <paramref name="node"/>, without loading any.</summary>
    public async Task ReadAllAsync(SimulatedNode node)
    {
        string[] all = [.. world.Scenario.HasPipelines ? keys.SelectMany(Twins.WithTwin) : keys];
        var gets = all.ToDictionary(key => key, _ => Begin(node, OperationKind.Get));
        CacheKey[] batch = Array.ConvertAll(all, key => new CacheKey(key));
        foreach ((CacheKey key, CacheEntry? entry) in await CachedEntries.ReadAsync(node.Group, batch))
        {
            history.Add(key.ToString(), Seen(key.ToString(), gets[key.ToString()], entry));
        }
    }

    private Task SendAsync(SimulatedNode node, string key) => world.Random.NextDouble() switch
    {
        < 0.50 => GetAsync(node, key),
        < 0.60 => GetManyAsync(node),
        < 0.80 => SetAsync(node, key),
        < 0.85 => SetManyAsync(node),
        _ when world.Scenario.Origin is { HasFallbacks: true } && world.Random.Next(3) > 0 => PurgeAsync(node, key),
        < 0.90 when world.HasOrigin => GetIfPresentAsync(node, key),
        < 0.92 when world.HasOrigin => RemoveAllAsync(node, () => node.Group.ClearAsync()),
        < 0.93 when world.HasOrigin => RemoveAllAsync(node, () => RemoveTagInBatchAsync(node.Group)),
        < 0.94 when world.HasOrigin => RemoveAllAsync(node, () => node.Group.RemoveByPrefixAsync(World.KeyPrefix)),
        _ => DeleteAsync(node, key),
    };

    // The first removal starts at once, so the other two share the next broadcast.
    private static async ValueTask RemoveTagInBatchAsync(CacheGroup group) =>
        await Task.WhenAll(new[] { "unused-1", "unused-2", Tag }.Select(tag => group.RemoveByTagAsync(tag).AsTask()));

    private Task GetAsync(SimulatedNode node, string key)
    {
        if (!world.Scenario.HasStreamedReads || world.Random.Next(4) == 0)
        {
            return world.HasOrigin
                ? ReadAsync(node, key, async () => Loaded(await node.Group.GetAsync(key)))
                : GetIfPresentAsync(node, key);
        }

        return ReadAsync(node, key, async () =>
        {
            CacheEntry? entry = await StreamAsync(node, key);
            return world.HasOrigin ? Loaded(entry) : entry;
        });
    }

    // Reads a whole value, or only its digits. Some readers first open the value and abandon it.
    private async ValueTask<CacheEntry?> StreamAsync(SimulatedNode node, string key)
    {
        if (world.Random.Next(8) == 0 && await node.Group.OpenReadAsync(key) is { } abandoned)
        {
            await abandoned.DisposeAsync();
        }

        await using CacheEntryStream? stream = await node.Group.OpenReadAsync(key, world.Random.Next(8) == 0 ? ^20 : 0);
        if (stream is null) return null;
        var bytes = new byte[stream.Length - stream.Position];
        try
        {
            for (int read = 0; read < bytes.Length;) read += await stream.ReadAsync(bytes.AsMemory(read));
        }
        catch (IOException error)
        {
            throw new CacheException(CacheFailure.InvalidReply, error.Message, error);
        }

        return new CacheEntry { Bytes = bytes, Version = stream.Version };
    }

    private Task GetIfPresentAsync(SimulatedNode node, string key) =>
        ReadAsync(node, key, () => node.Group.GetIfPresentAsync(key));

    private async Task ReadAsync(SimulatedNode node, string key, Func<ValueTask<CacheEntry?>> read)
    {
        Operation get = Begin(node, OperationKind.Get);
        try
        {
            history.Add(key, Seen(key, get, await read()));
        }
        catch (CacheException error)
        {
            history.Add(key, Ended(get, error));
        }
    }

    private async Task GetManyAsync(SimulatedNode node)
    {
        Operation get = Begin(node, OperationKind.Get);
        foreach (BatchGetResult result in await node.Group.GetManyAsync([.. keys.Select(key => new CacheKey(key))]))
        {
            history.Add(result.Key.ToString(), result.Error is { } error ? Ended(get, error)
                : Seen(result.Key.ToString(), get, world.HasOrigin ? Loaded(result.Entry) : result.Entry));
        }
    }

    private Task SetAsync(SimulatedNode node, string key)
    {
        long value = world.NextValue();
        CacheValue bytes = Bytes(value, isLarge: _largeValueShare > 0 && world.Random.NextDouble() < _largeValueShare);
        return WriteAsync(key, Begin(node, OperationKind.Set, value), () => node.Group.SetAsync(key, bytes));
    }

    private async Task SetManyAsync(SimulatedNode node)
    {
        var sets = keys.ToDictionary(
            key => key, _ => Begin(node, OperationKind.Set, world.NextValue()));
        IReadOnlyList<BatchSetResult> results = await node.Group.SetManyAsync(
            [.. sets.Select(set => new BatchWrite(new CacheKey(set.Key), Bytes(set.Value.Value!.Value)))]);
        foreach ((string key, Operation set) in sets)
        {
            history.Add(key, Ended(set, results.Single(result => result.Key == key).Error));
        }
    }

    private Task DeleteAsync(SimulatedNode node, string key) =>
        WriteAsync(key, Begin(node, OperationKind.Delete), async () => await node.Group.RemoveAsync(key));

    private Task PurgeAsync(SimulatedNode node, string key)
    {
        Operation purge = Begin(node, OperationKind.Delete);
        world.Origins.RecordPurge(purge);
        return WriteAsync(key, purge, async () => await node.Group.SoftPurgeAsync(key));
    }

    /// <summary>Removes all keys with one request: a delete of each, which may succeed for only some of them.</summary>
    public async Task RemoveAllAsync(SimulatedNode node, Func<ValueTask> remove)
    {
        Operation delete = Begin(node, OperationKind.Delete);
        OperationOutcome outcome = OperationOutcome.Acknowledged;
        try
        {
            await remove();
        }
        catch (CacheException)
        {
            outcome = OperationOutcome.Unknown;
        }

        Moment end = history.Now();
        foreach (string key in keys)
        {
            history.Add(key, delete with { End = end, Outcome = IsAnswerLost ? OperationOutcome.Unknown : outcome });
        }
    }

    public async Task WriteAsync(string key, Operation write, Func<ValueTask> attempt)
    {
        CacheException? failure = null;
        try
        {
            await attempt();
        }
        catch (CacheException error)
        {
            failure = error;
        }

        history.Add(key, Ended(write, failure));
    }

    public Operation Begin(SimulatedNode node, OperationKind kind, long? value = null)
    {
        _target = node;
        _sentAt = node.Time.GetTimestamp();
        _mayFail = world.Scenario.MayFail || node.IsStarting;
        _oldestOrigin = world.Scenario.Origin is { ChangesWithUpgrades: true } ? world.Origins.OldestOrigin : 0;
        Moment now = history.Now();
        return new Operation
        {
            Client = $"{name} via {node.Member.Name}",
            Kind = kind,
            Value = value,
            Start = now,
            End = now,
        };
    }

    private Operation Seen(string key, Operation get, CacheEntry? entry)
    {
        Operation seen = get with
        {
            End = history.Now(),
            Outcome = IsAnswerLost ? OperationOutcome.Unknown : OperationOutcome.Acknowledged,
            Value = entry is { } found ? NumberIn(found.Bytes.Span) : null,
            Version = world.HasOneVersion ? entry?.Version ?? 0 : 0,
        };
        world.Origins.CheckOrigin(seen, _oldestOrigin);
        if (entry is not { IsStale: true } || world.Scenario.Origin is not { HasFallbacks: true }) return seen;

        world.Origins.RecordStaleAnswer(key, seen);
        return get with { End = seen.End, Outcome = OperationOutcome.Unknown };
    }

    public Operation Ended(Operation operation, CacheException? error) => operation with
    {
        End = history.Now(),
        Outcome = error?.Failure switch
        {
            _ when IsAnswerLost => OperationOutcome.Unknown,
            null => OperationOutcome.Acknowledged,
            _ when !_mayFail && !WasFrozen && !world.IsLateFailover(error!, operation.Start.Time) =>
                throw new RuleException(
                    "A request failed despite the failover guarantee.",
                    $"{operation.Kind} of {operation.Client} at {operation.Start.Time}: {error!.Message}"),
            CacheFailure.NotAppliedInTime or CacheFailure.OwnershipConflict or CacheFailure.UpdateRefused
                or CacheFailure.NotJoined => OperationOutcome.Failed,
            CacheFailure.OwnerUnreachable when operation.IsUpdate => OperationOutcome.Failed,
            _ => OperationOutcome.Unknown,
        },
    };

    /// <summary>The origin has a value for every key, so a get that may load must return one.</summary>
    private static CacheEntry? Loaded(CacheEntry? entry) => entry
        ?? throw new InvalidOperationException("A get ended without an error and without a value to load.");

    /// <summary>Encodes a value as digits. A large value is padded with leading spaces.</summary>
    private CacheValue Bytes(long value, bool isLarge = false)
    {
        int length = isLarge ? world.Random.Next(MinLargeValueBytes, MaxLargeValueBytes) : 0;
        string digits = value.ToString();
        var bytes = new byte[Math.Max(length, digits.Length)];
        bytes.AsSpan().Fill((byte)' ');
        Encoding.ASCII.GetBytes(digits, bytes.AsSpan(^digits.Length));
        return new(bytes) { Tags = world.HasOrigin ? [Tag] : [] };
    }

    private static long NumberIn(ReadOnlySpan<byte> value) => long.Parse(value[value.IndexOfAnyExcept((byte)' ')..]);
}
