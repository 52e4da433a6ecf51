using System.Collections.Immutable;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>
/// Sends pipelines of random plain reads and writes to one database, and checks every reply. Commands on one key take
/// effect in order, so a read should return the latest write that was sent before it.
/// </summary>
/// <param name="database">The database, which nothing else writes.</param>
/// <param name="mayLoseWrites">
/// Whether a read may also return nil or an earlier value of its key, as after a failure without replicas.
/// </param>
internal sealed class PlainLoad(IDatabase database, bool mayLoseWrites)
{
    private const int PipelineLength = 100;

    private static readonly RedisKey[] Keys = [.. Enumerable.Range(0, 2_000).Select(i => new RedisKey($"key:{i}"))];

    private readonly Random _random = new(1);

    /// <summary>The values that each key has had, latest first. Null stands for a missing key.</summary>
    private readonly Dictionary<RedisKey, ImmutableStack<string?>> _histories =
        Keys.ToDictionary(key => key, _ => ImmutableStack<string?>.Empty.Push(null));

    private int _writes;
    private int _pipelines;

    /// <summary>The number of pipelines whose replies have all been checked.</summary>
    public int Pipelines => Volatile.Read(ref _pipelines);

    /// <summary>Sends pipelines until <paramref name="stop"/> is cancelled. Throws at the first wrong reply.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            await Task.WhenAll(Enumerable.Range(0, PipelineLength).Select(_ => SendAsync()));
            Interlocked.Increment(ref _pipelines);
        }
    }

    private Task SendAsync()
    {
        RedisKey[] keys = _random.GetItems(Keys, _random.Next(4) == 0 ? 5 : 1);
        return _random.Next(10) switch
        {
            0 => DeleteAsync(keys),
            < 5 => WriteAsync(keys),
            _ => ReadAsync(keys),
        };
    }

    private Task<long> DeleteAsync(RedisKey[] keys)
    {
        foreach (RedisKey key in keys)
        {
            _histories[key] = _histories[key].Push(null);
        }

        return database.KeyDeleteAsync(keys);
    }

    // For a single key, the library sends SET instead of MSET.
    private Task<bool> WriteAsync(RedisKey[] keys)
    {
        _writes++;
        KeyValuePair<RedisKey, RedisValue>[] entries = [.. keys.Select(key => CreateEntry(key, _writes))];
        foreach ((RedisKey key, RedisValue value) in entries)
        {
            _histories[key] = _histories[key].Push(value.ToString());
        }

        return database.StringSetAsync(entries);
    }

    private async Task ReadAsync(RedisKey[] keys)
    {
        ImmutableStack<string?>[] histories = [.. keys.Select(key => _histories[key])];
        RedisValue[] values = keys is [var key]
            ? [await database.StringGetAsync(key)]
            : await database.StringGetAsync(keys);
        for (int i = 0; i < keys.Length; i++)
        {
            string? value = values[i];
            bool isAllowed = mayLoseWrites ? histories[i].Contains(value) : histories[i].Peek() == value;
            isAllowed.ShouldBeTrue(
                $"{keys[i]} in database {database.Database} is '{value}' instead of '{histories[i].Peek()}'");
        }
    }

    private static KeyValuePair<RedisKey, RedisValue> CreateEntry(RedisKey key, int write) =>
        new(key, $"write {write} of {key}");
}
