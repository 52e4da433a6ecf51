using System.Collections.Concurrent;

namespace Pinyon.Stress.Tests;

/// <summary>The database behind the loaders and factories of a stress test. It suffers the test's mishap too.</summary>
internal sealed class Database(Mishap mishap)
{
    private const int MishapPeriod = 16;

    private readonly ConcurrentDictionary<string, TrackedKey> _keys = [];
    private int _loads;

    /// <summary>Creates keys whose values are padded with a number of bytes between the two lengths.</summary>
    public TrackedKey[] AddKeys(string prefix, int count, int minLength, int maxLength) =>
    [
        .. Enumerable.Range(0, count)
            .Select(i => _keys.GetOrAdd($"{prefix}-{i}", name => new TrackedKey(name, minLength, maxLength))),
    ];

    public async ValueTask<byte[]> LoadAsync(string key, CancellationToken token)
    {
        byte[] value = _keys[key].CreateValue();
        int number = Interlocked.Increment(ref _loads);
        if (number % 2 == 0) await Task.Yield();
        if (number % MishapPeriod != 0) return value;

        if (mishap is Mishap.Throw) throw new InjectedException(key);
        if (mishap is Mishap.Block) Delays.Block(TimeSpan.FromMilliseconds(2));
        if (mishap is Mishap.TimeOut) await Task.Delay(StressCluster.ShortTimeout, TimeProvider.System, token);
        return value;
    }
}
