using Pinyon.Tests.Loading;

namespace Pinyon.Tests.Operations;

/// <summary>
/// A large value behaves like a small one: it is returned whole, refreshed, and loaded when it is missing.
/// </summary>
public sealed class LargeEntryTests : IAsyncDisposable
{
    /// <summary>A 16 MB node can pin only one value of this size at a time.</summary>
    private const int Large = 1_500_000;

    private readonly ScriptedLoader _loader = new()
    {
        Script = static (_, _) => ValueTask.FromResult(LoadResult.Found(new byte[Large])),
    };

    private readonly TestCluster _cluster;
    private readonly CacheKey[] _keys;

    public LargeEntryTests()
    {
        _cluster = TestCluster.With(new GroupOptions
        {
            Name = "default",
            Loader = _loader.LoadAsync,
            TimeToLive = TimeSpan.FromSeconds(100),
            RefreshAfter = TimeSpan.FromSeconds(50),
            StaleIfError = TimeSpan.FromSeconds(30),
            JitterRatio = 0,
        });
        _keys = [.. TestCluster.KeysOf(_cluster["a"], "b").Take(2)];
    }

    /// <summary>A node that calls the owner, and the owner itself.</summary>
    public static TheoryData<string> Nodes => ["a", "b"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task OpenRead_reloads_an_expired_entry(string node)
    {
        await On(node).GetAsync(_keys[0], Token);
        _cluster.Time.Advance(TimeSpan.FromSeconds(101));

        (await LengthAsync(On(node).Api.OpenAsync(_keys[0], load: true, Token))).ShouldBe(Large);

        _loader.Calls.Count.ShouldBe(2);
    }

    [Theory]
    [MemberData(nameof(Nodes))]
    public async Task OpenRead_starts_a_refresh_when_one_is_due(string node)
    {
        await On(node).GetAsync(_keys[0], Token);
        _cluster.Time.Advance(TimeSpan.FromSeconds(51));

        (await LengthAsync(On(node).Api.OpenAsync(_keys[0], load: true, Token))).ShouldBe(Large);

        On("b").Statistics.LoadsDeduplicated.ShouldBe(2);
    }

    private static async Task<long> LengthAsync(ValueTask<CacheEntry?> opened)
    {
        CacheEntry entry = (await opened).ShouldNotBeNull();
        if (entry.Stream is not null) await entry.Stream.DisposeAsync();
        return entry.Length;
    }

    private CacheGroup On(string node) => _cluster[node].GetGroup("default");
}
