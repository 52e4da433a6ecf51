using System.Collections.Concurrent;
using System.Text;
using Pinyon.Messages;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>
/// A batch loader gets all keys that one request misses at one owner, and each key is still loaded once.
/// </summary>
public sealed class BatchLoaderTests : IAsyncDisposable
{
    private readonly ConcurrentQueue<CacheKey[]> _batches = new();
    private readonly ScriptedLoader _single = new();
    private readonly TestCluster _cluster;
    private Func<CacheKey, LoadResult?> _script = key => ScriptedLoader.Text($"of {key}");

    public BatchLoaderTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        Loader = _single.LoadAsync,
        BatchLoader = (keys, _, _) =>
        {
            _batches.Enqueue([.. keys]);
            return ValueTask.FromResult<IReadOnlyList<LoadResult>>([.. keys.Select(key => _script(key)!)]);
        },
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task GetMany_loads_missing_keys_in_one_batch_per_owner()
    {
        IReadOnlyList<BatchGetResult> found = await On('a').GetManyAsync(Keys, Cancellation);

        found.Select(result => ScriptedLoader.TextOf(result.Entry)).ShouldBe(Keys.Select(key => $"of {key}"));
        _batches.Count.ShouldBe(3);
        foreach (CacheKey[] batch in _batches)
        {
            string owner = _cluster["a"].GetOwner(batch[0]).Name;
            batch.ShouldBe(Keys.Where(key => _cluster["a"].GetOwner(key).Name == owner), ignoreOrder: true);
        }

        foreach (string other in (string[])["b", "c"])
        {
            _cluster.Transport.GetRequestCount(TestCluster.MemberNamed(other), PeerOperation.Load).ShouldBe(1);
        }
    }

    [Fact]
    public async Task GetMany_loads_only_the_keys_that_are_missing()
    {
        await On('a').SetAsync(Keys[3], new CacheValue("set"u8.ToArray()), Cancellation);

        IReadOnlyList<BatchGetResult> found = await On('b').GetManyAsync(Keys, Cancellation);

        ScriptedLoader.TextOf(found[3].Entry).ShouldBe("set");
        _batches.Sum(batch => batch.Length).ShouldBe(Keys.Length - 1);
    }

    [Fact]
    public async Task GetMany_fails_only_the_keys_whose_loads_failed()
    {
        _script = key => int.Parse(key.ToString()[4..]) switch
        {
            1 => LoadResult.Failed("no luck"),
            2 => LoadResult.NotFound,
            3 => null,
            _ => ScriptedLoader.Text("nut"),
        };

        IReadOnlyList<BatchGetResult> found = await On('a').GetManyAsync(Keys, Cancellation);

        (found[1].Error!.Failure, found[1].Error!.Message).ShouldBe((CacheFailure.LoadFailed, "no luck"));
        (found[2].Entry, found[2].Error).ShouldBe((null, null));
        (found[3].Error!.Failure, found[3].Error!.Message)
            .ShouldBe((CacheFailure.LoadFailed, "The loader returned null."));
        found.Where((_, i) => i is < 1 or > 3)
            .ShouldAllBe(result => ScriptedLoader.TextOf(result.Entry) == "nut");
    }

    [Fact]
    public async Task A_batch_loader_that_returns_too_few_results_fails_the_whole_batch()
    {
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = "default",
            BatchLoader = (keys, _, _) => ValueTask.FromResult<IReadOnlyList<LoadResult>>([LoadResult.NotFound]),
        });

        IReadOnlyList<BatchGetResult> found = await cluster["a"].GetGroup("default").GetManyAsync(Keys, Cancellation);

        found.ShouldAllBe(result => result.Error!.Failure == CacheFailure.LoadFailed);
        found[0].Error!.Message.ShouldStartWith("The loader must return one result per key: ");
        (await cluster["a"].GetGroup("default").GetAsync("pine", Cancellation)).ShouldBeNull();
    }

    [Fact]
    public async Task GetMany_joins_a_load_in_flight_and_loads_the_remaining_keys()
    {
        _single.Hold();
        Task<CacheEntry?> alone = On('b').GetAsync(Keys[0], Cancellation).AsTask();
        await _single.WhenCalledAsync(Cancellation);

        Task<IReadOnlyList<BatchGetResult>> many = On('a').GetManyAsync(Keys, Cancellation).AsTask();
        _single.Release(ScriptedLoader.Text("alone"));

        ScriptedLoader.TextOf(await alone).ShouldBe("alone");
        ScriptedLoader.TextOf((await many)[0].Entry).ShouldBe("alone");
        _batches.SelectMany(batch => batch).ShouldNotContain(Keys[0]);
        _batches.Sum(batch => batch.Length).ShouldBe(Keys.Length - 1);
    }

    [Fact]
    public async Task GetMany_loads_a_duplicated_key_once()
    {
        IReadOnlyList<BatchGetResult> found = await On('a').GetManyAsync([Keys[0], Keys[1], Keys[0]], Cancellation);

        found.ShouldAllBe(result => result.Entry != null);
        (_batches.Sum(batch => batch.Length) + _single.Calls.Count).ShouldBe(2);
    }

    [Fact]
    public async Task GetMany_without_a_batch_loader_loads_each_key_once()
    {
        var loader = new ScriptedLoader
        {
            Script = (key, _) => ValueTask.FromResult(ScriptedLoader.Text($"of {key}")),
        };
        await using var cluster = TestCluster.With(new GroupOptions { Name = "default", Loader = loader.LoadAsync });

        IReadOnlyList<BatchGetResult> found = await cluster["a"].GetGroup("default").GetManyAsync(Keys, Cancellation);

        found.Select(result => Encoding.UTF8.GetString(result.Entry!.Value.Bytes.Span))
            .ShouldBe(Keys.Select(key => $"of {key}"));
        loader.Calls.Count.ShouldBe(Keys.Length);
    }

    private static CacheKey[] Keys { get; } = [.. Enumerable.Range(0, 30).Select(i => new CacheKey($"key-{i}"))];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private CacheGroup On(char node) => _cluster[$"{node}"].GetGroup("default");
}
