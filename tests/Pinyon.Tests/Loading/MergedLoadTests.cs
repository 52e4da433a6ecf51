using Pinyon.Testing;

namespace Pinyon.Tests.Loading;

/// <summary>
/// The calls of a batch loader, in members and in clients. A key is a tenant and a number, and its value is its text.
/// </summary>
public sealed class MergedLoadTests
{
    private const string Group = "loaded";

    private readonly List<(string[] Keys, bool IsRefresh)> _calls = [];
    private Func<int, string, Task> _load = static (_, _) => Task.CompletedTask;
    private VirtualCluster _cluster = null!;
    private VirtualNode[] _instances = [];

    public static TheoryData<bool> InClients => [false, true];

    [Theory]
    [MemberData(nameof(InClients))]
    public void Concurrent_single_reads_share_few_calls(bool inClients) => Run(inClients, async () =>
    {
        string[] keys = CreateKeys(500);

        (await GetAllAsync(keys)).ShouldBe(keys);

        _calls.Count.ShouldBeLessThanOrEqualTo(26);
        _calls.Max(call => call.Keys.Length).ShouldBe(64);
        _calls.Sum(call => call.Keys.Length).ShouldBe(500);
    });

    // A new process's first query can take longer than a request, because EF Core builds its model.
    [Theory]
    [MemberData(nameof(InClients))]
    public void Slow_first_calls_fail_no_queued_caller(bool inClients) => Run(inClients, async () =>
    {
        string[] keys = CreateKeys(100);
        Task isWarm = PassAsync(3_500);
        _load = (_, _) => isWarm;

        (await GetAllAsync(keys)).ShouldBe(keys);
    });

    [Fact]
    public void A_lone_miss_is_not_delayed() => Run(inClients: false, async () =>
    {
        long start = _cluster.Time.GetTimestamp();

        await GetAllAsync(CreateKeys(1));

        _cluster.Time.GetElapsedTime(start).TotalMilliseconds.ShouldBeLessThan(21);
    });

    [Theory]
    [MemberData(nameof(InClients))]
    public void Tenants_share_no_call_even_in_one_batch(bool inClients) => Run(inClients, async () =>
    {
        string[] singles = CreateKeys(300, tenants: 3);
        string[] batch = CreateKeys(900, tenants: 3)[300..];

        string[][] values = await Task.WhenAll(GetAllAsync(singles), GetManyAsync(0, batch));

        values.ShouldBe([singles, batch]);
        _calls.ShouldAllBe(call => call.Keys.DistinctBy(key => key[1]).Count() == 1);
        _calls.Count.ShouldBeLessThan(45);
    });

    [Theory]
    [InlineData("none")]
    [InlineData("null")]
    [InlineData("throws")]
    public void Keys_without_a_partition_do_not_merge(string function) => Run(
        inClients: false,
        async () =>
        {
            string[] keys = CreateKeys(100);

            (await GetAllAsync(keys)).ShouldBe(keys);

            _calls.Count.ShouldBe(100);
        },
        group =>
        {
            group.MaxConcurrentLoads = 8;
            group.MergeLoadsBy =
                function is "none" ? null : _ => function is "null" ? null : throw new FormatException();
        });

    [Theory]
    [InlineData(false, 1)]
    [InlineData(false, 200)]
    [InlineData(true, 1)]
    [InlineData(true, 200)]
    public void A_large_batch_is_split_and_waits_its_turn(bool inClients, int tenants) => Run(inClients, async () =>
    {
        string[] keys = CreateKeys(tenants == 1 ? 5_000 : 600, tenants);
        _load = (_, _) => PassAsync(900);

        (await GetManyAsync(0, keys)).ShouldBe(keys);

        _calls.Max(call => call.Keys.Length).ShouldBeLessThanOrEqualTo(256);
        _calls.Sum(call => call.Keys.Length).ShouldBe(keys.Length);
        _calls.Count.ShouldBeLessThan(tenants == 1 ? 30 : 500);
    });

    [Theory]
    [InlineData(false, "throws")]
    [InlineData(false, "hangs")]
    [InlineData(true, "throws")]
    [InlineData(true, "hangs")]
    public void A_bad_key_fails_no_other_caller_of_its_call(bool inClients, string fault) => Run(inClients, async () =>
    {
        string[] keys = CreateKeys(100);
        _load = (_, key) => key != keys[90] ? Task.CompletedTask
            : fault is "hangs" ? PassAsync(60_000) : throw new InvalidOperationException();

        string[] values = await GetAllAsync(keys);

        values.Except(keys).ShouldBe([fault is "hangs" ? "TimedOut" : "LoadFailed"]);
        keys.Except(values).ShouldBe([keys[90]]);
        _calls.Where(call => call.Keys.Contains(keys[90])).Select(call => call.Keys.Length > 1).ShouldBe([true, false]);
    });

    [Theory]
    [MemberData(nameof(InClients))]
    public void Refreshes_merge_only_with_refreshes(bool inClients) => Run(
        inClients,
        async () =>
        {
            string[] old = CreateKeys(400);
            await GetAllAsync(old);
            await PassAsync(10_000);
            _calls.Clear();

            await GetAllAsync(CreateKeys(600));
            await PassAsync(1_000);

            _calls.ShouldAllBe(call => call.Keys.All(key => old.Contains(key) == call.IsRefresh));
            _calls.Sum(call => call.Keys.Length).ShouldBe(600);
            _calls.Count.ShouldBeLessThanOrEqualTo(32);
        },
        group => group.RefreshAfter = TimeSpan.FromSeconds(5));

    [Fact]
    public void A_confirmed_value_does_not_gain_the_time_of_the_other_keys_load() => Run(
        inClients: false,
        async () =>
        {
            CacheGroup group = _instances[0].GetGroup(Group);
            string[] keys = [.. CreateKeys(20).Where(key => group.GetOwner(key) == group.GetOwner("t0:0")).Take(2)];
            await GetAsync(0, keys[0]);
            await PassAsync(2_000);
            _load = (_, _) => PassAsync(1_500);

            (await GetManyAsync(0, keys)).ShouldBe(keys);

            CacheEntry? renewed = await group.GetIfPresentAsync(keys[0]);
            renewed.ShouldNotBeNull().TimeToLive!.Value.TotalMilliseconds.ShouldBeInRange(2_000, 2_500);
        },
        group =>
        {
            group.TimeToLive = TimeSpan.FromSeconds(1);
            LoadResult confirmed = LoadResult.NotModified with { TimeToLive = TimeSpan.FromSeconds(4) };
            group.ConfirmValue = validator => Task.FromResult(validator is null ? null : confirmed);
            BatchCacheLoader load = group.BatchLoader!;
            group.BatchLoader = async (keys, context, token) =>
                [.. (await load(keys, context, token)).Select(result => result with { Validator = "pinyon:1" })];
        });

    [Fact]
    public void A_key_that_is_removed_while_it_is_queued_is_not_twice_in_a_call() => Run(inClients: false, async () =>
    {
        string[] keys = CreateKeys(100);
        _load = (_, _) => PassAsync(200);
        Task<string[]> early = GetAllAsync(keys);
        await PassAsync(10);

        await _instances[0].GetGroup(Group).RemoveAsync(keys[99]);
        (await GetAsync(0, keys[99])).ShouldBe(keys[99]);

        (await early).ShouldBe(keys);
        _calls.Count(call => call.Keys.Contains(keys[99])).ShouldBe(2);
        _calls.ShouldAllBe(call => call.Keys.Distinct().Count() == call.Keys.Length);
    });

    [Theory]
    [MemberData(nameof(InClients))]
    public void Callers_that_leave_a_queued_call_fail_no_other(bool inClients) => Run(inClients, async () =>
    {
        string[] keys = CreateKeys(200);
        _load = (_, _) => PassAsync(200);
        using var impatient = new CancellationTokenSource(TimeSpan.FromMilliseconds(100), _cluster.Time);
        Task left = Task.WhenAll(
            keys[..190].Select(key => _instances[0].GetGroup(Group).GetAsync(key, impatient.Token).AsTask()));

        (await GetAllAsync(keys[190..])).ShouldBe(keys[190..]);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);
    });

    // Each key needs its parent in a tree, which is often in the same call, or in a call that needs this one.
    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_loader_can_read_the_keys_of_running_calls(bool inClients, bool asBatch) => Run(inClients, async () =>
    {
        string[] keys = CreateKeys(40);
        string[] shuffled = [.. keys];
        new Random(1).Shuffle(shuffled);
        _load = async (instance, key) =>
        {
            string parent = keys[Array.IndexOf(keys, key) / 3];
            if (parent != key) (await GetAsync(instance, parent)).ShouldBe(parent);
        };
        long start = _cluster.Time.GetTimestamp();

        (await (asBatch ? GetManyAsync(0, shuffled) : GetAllAsync(shuffled))).ShouldBe(shuffled);

        _cluster.Time.GetElapsedTime(start).TotalSeconds.ShouldBeLessThan(3);
        _calls.Sum(call => call.Keys.Length).ShouldBeLessThanOrEqualTo(inClients ? 160 : 80);
    });

    [Fact]
    public void Overlapping_nested_batches_let_their_keys_be_stored() => Run(inClients: false, async () =>
    {
        string[] parents = CreateKeys(10);
        _load = (instance, key) => parents.Contains(key) ? Task.CompletedTask : GetManyAsync(instance, parents);
        List<Task> reads = [];

        for (int child = 0; child < 40; child++)
        {
            reads.Add(GetAsync(0, $"child{child}:0"));
            await PassAsync(10);
        }

        await Task.WhenAll(reads);
        _calls.Count(call => call.Keys.Contains(parents[0])).ShouldBeLessThanOrEqualTo(3);
    });

    private static string[] CreateKeys(int count, int tenants = 1) =>
        [.. Enumerable.Range(0, count).Select(i => $"t{i % tenants}:{i}")];

    private Task PassAsync(int milliseconds) => _cluster.AdvanceAsync(TimeSpan.FromMilliseconds(milliseconds));

    private Task<string[]> GetAllAsync(string[] keys) => Task.WhenAll(keys.Select((key, i) => GetAsync(i % 2, key)));

    private async Task<string> GetAsync(int instance, string key)
    {
        try
        {
            return ScriptedLoader.TextOf(await _instances[instance].GetGroup(Group).GetAsync(key));
        }
        catch (CacheException exception)
        {
            return $"{exception.Failure}";
        }
    }

    private async Task<string[]> GetManyAsync(int instance, string[] keys) =>
        [.. (await _instances[instance].GetGroup(Group).GetManyAsync([.. keys.Select(key => new CacheKey(key))]))
            .Select(each => each.Error?.Message ?? ScriptedLoader.TextOf(each.Entry))];

    private void Run(bool inClients, Func<Task> test, Action<GroupOptions>? configure = null)
    {
        int created = 0;
        VirtualCluster.Run(nodes: 2, !inClients ? AddGroup : _ => { }, async cluster =>
        {
            _cluster = cluster;
            _instances = inClients
                ? [await cluster.AddClientAsync(AddGroup), await cluster.AddClientAsync(AddGroup)]
                : [.. cluster.Nodes];
            await test();
        });

        void AddGroup(PinyonBuilder pinyon)
        {
            int instance = created++;
            pinyon.AddGroup(Group, group =>
            {
                group.MergeLoadsBy = key => key.ToString().Split(':')[0];
                group.BatchLoader = async (keys, context, _) =>
                {
                    string[] texts = [.. keys.Select(key => key.ToString())];
                    _calls.Add((texts, context.IsRefresh));
                    await PassAsync(20);
                    await Task.WhenAll(texts.Select(text => _load(instance, text)));
                    return [.. texts.Select(text => ScriptedLoader.Text(text))];
                };
                configure?.Invoke(group);
            });
        }
    }
}
