using System.Text;
using Pinyon.Tests.Migration;

namespace Pinyon.Tests.Groups;

/// <summary>Sends random requests, one at a time, and compares every read with the latest acknowledged write.</summary>
internal sealed class CheckedClient(int seed)
{
    private const int KeyCount = 60;

    private readonly Random _random = new(seed);
    private readonly Dictionary<CacheKey, string> _expected = [];
    private int _writes;

    public static IEnumerable<CacheKey> Keys => Enumerable.Range(0, KeyCount).Select(i => new CacheKey($"key-{i}"));

    /// <summary>Reads, writes or removes some keys through one of <paramref name="groups"/>.</summary>
    public async Task StepAsync(IReadOnlyList<CacheGroup> groups)
    {
        CacheGroup group = groups[_random.Next(groups.Count)];
        CacheKey key = $"key-{_random.Next(KeyCount)}";
        switch (_random.Next(10))
        {
            case < 2:
                await SetAsync(group, key, padding: _random.Next(20) == 0 ? 70_000 : 0);
                break;
            case 2:
                await group.RemoveAsync(key);
                _expected.Remove(key);
                break;
            default:
                ChangingCluster.TextOf(await group.GetAsync(key)).ShouldBe(_expected.GetValueOrDefault(key), $"{key}");
                break;
        }
    }

    public async Task SetAsync(CacheGroup group, CacheKey key, int padding = 0)
    {
        string value = $"{++_writes}{new string(' ', padding)}";
        await group.SetAsync(key, new CacheValue(Encoding.ASCII.GetBytes(value)) { Tags = [$"{key}"[^1..]] });
        _expected[key] = value;
    }

    /// <summary>Removes a tenth of the keys by their tag, or occasionally clears the group.</summary>
    public async Task InvalidateAsync(CacheGroup group)
    {
        string tag = _random.Next(6) == 0 ? "" : $"{_random.Next(10)}";
        await (tag.Length == 0 ? group.ClearAsync() : group.RemoveByTagAsync(tag));
        foreach (CacheKey key in Keys.Where(key => $"{key}".EndsWith(tag, StringComparison.Ordinal)))
        {
            _expected.Remove(key);
        }
    }

    /// <summary>Checks all keys with a batch read and a scan.</summary>
    public async Task VerifyAsync(CacheGroup group)
    {
        (await CountMissingAsync(group)).ShouldBe(0);
        (await group.ScanAllAsync().ToListAsync()).Distinct().ShouldBe(_expected.Keys, ignoreOrder: true);
    }

    /// <summary>Checks that no key has an old value, and returns the number of keys that have been lost.</summary>
    public async Task<int> CountMissingAsync(CacheGroup group)
    {
        int missing = 0;
        foreach (BatchGetResult result in await group.GetManyAsync([.. Keys]))
        {
            result.Error.ShouldBeNull();
            string? expected = _expected.GetValueOrDefault(result.Key);
            if (result.Entry is not null) ChangingCluster.TextOf(result.Entry).ShouldBe(expected, $"{result.Key}");
            else if (expected is not null) missing++;
        }

        return missing;
    }
}
