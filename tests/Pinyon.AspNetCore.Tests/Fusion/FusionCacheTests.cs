using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Tests.Distributed;
using Pinyon.Messages;
using Pinyon.TestKit;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.AspNetCore.Tests.Fusion;

/// <summary>
/// Tests the documented behavior of FusionCache on three instances. The first instance is a client.
/// </summary>
public sealed class FusionCacheTests : IAsyncLifetime
{
    private readonly Instances _instances = new(0, 1, 1);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IFusionCache[] All => Named(FusionCacheOptions.DefaultCacheName);

    private PartitionedTransport FirstTransport => (PartitionedTransport)_instances.Service<IPeerTransport>(0);

    [Theory]
    [InlineData(false, 999)]
    [InlineData(true, 9)]
    public async Task A_stampede_across_all_instances_runs_the_factory_once(bool blocks, int callers)
    {
        int calls = 0;
        var allMissed = Task.WhenAll(All.Select(MissAsync));

        int[] values = await Task.WhenAll(Enumerable.Range(0, callers).Select(i => blocks
            ? Task.Factory.StartNew(
                () => All[i % 3].GetOrSet("key", _ => LoadAsync().GetAwaiter().GetResult(), token: Token),
                Token,
                TaskCreationOptions.LongRunning,
                TaskScheduler.Default)
            : All[i % 3].GetOrSetAsync("key", _ => LoadAsync(), token: Token).AsTask()));

        calls.ShouldBe(1);
        values.ShouldAllBe(value => value == 1);

        async Task<int> LoadAsync()
        {
            await allMissed;
            return Interlocked.Increment(ref calls);
        }
    }

    [Fact]
    public async Task Another_instance_gets_the_lock_after_a_factory_throws()
    {
        await Should.ThrowAsync<TimeoutException>(FailAsync(All[0]));

        (await All[1].GetOrSetAsync("key", _ => Task.FromResult(2), token: Token)).ShouldBe(2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Set_and_Remove_update_the_memory_cache_of_every_instance(bool blocks)
    {
        await FillAsync("key");

        if (blocks) All[1].Set("key", 2, token: Token);
        else await All[1].SetAsync("key", 2, token: Token);
        (await ReadAsync("key")).ShouldBe([2, 2, 2]);

        if (blocks) All[2].Remove("key", token: Token);
        else await All[2].RemoveAsync("key", token: Token);
        (await ReadAsync("key")).ShouldBe([0, 0, 0]);
        await Should.ThrowAsync<TimeoutException>(FailAsync(All[0]));
    }

    [Fact]
    public async Task A_removal_published_in_the_background_reaches_every_instance()
    {
        await FillAsync("key");
        Task published = PublishedAsync(All[1]);

        await All[1].RemoveAsync("key", new FusionCacheEntryOptions(), Token);
        await published;

        (await ReadAsync("key")).ShouldBe([0, 0, 0]);
    }

    [Fact]
    public async Task Expire_leaves_only_a_fail_safe_value_on_every_instance()
    {
        await FillAsync("key");

        await All[1].ExpireAsync("key", token: Token);

        (await ReadAsync("key")).ShouldBe([0, 0, 0]);
        foreach (IFusionCache cache in All) (await FailAsync(cache)).ShouldBe(1);
    }

    [Fact]
    public async Task An_instance_fetches_a_fail_safe_value_it_never_had_from_the_cluster()
    {
        await All[1].SetAsync("key", 1, options => options.SetDuration(TimeSpan.FromTicks(1)), token: Token);

        (await All[2].TryGetAsync<int>("key", token: Token)).HasValue.ShouldBeFalse();
        (await FailAsync(All[0])).ShouldBe(1);
    }

    [Fact]
    public async Task RemoveByTag_removes_the_tagged_entries_on_every_instance()
    {
        await FillAsync("pine", "trees", "green");
        await FillAsync("jay", "birds");

        await All[1].RemoveByTagAsync("trees", token: Token);

        (await ReadAsync("pine")).ShouldBe([0, 0, 0]);
        (await ReadAsync("jay")).ShouldBe([1, 1, 1]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Clear_empties_the_cache_on_every_instance(bool allowFailSafe)
    {
        await FillAsync("key");

        await All[1].ClearAsync(allowFailSafe, token: Token);

        (await ReadAsync("key")).ShouldBe([0, 0, 0]);
        if (allowFailSafe) (await FailAsync(All[2])).ShouldBe(1);
        else await Should.ThrowAsync<TimeoutException>(FailAsync(All[2]));
    }

    [Fact]
    public async Task Named_caches_share_neither_entries_nor_locks_nor_clears()
    {
        IFusionCache[] other = Named("other");

        await All[0].GetOrSetAsync(
            "key", async token => await other[1].GetOrSetAsync("key", 5, token: token) + 1, token: Token);
        (await ReadAsync("key", other)).ShouldBe([5, 5, 5]);
        await other[2].ClearAsync(allowFailSafe: false, token: Token);

        (await ReadAsync("key", other)).ShouldBe([0, 0, 0]);
        (await ReadAsync("key")).ShouldBe([6, 6, 6]);
    }

    [Fact]
    public async Task Auto_recovery_propagates_a_write_made_during_a_partition()
    {
        await FillAsync("key");
        FirstTransport.IsCut = (_, _) => true;
        Task published = PublishedAsync(All[0]);
        await All[0].SetAsync("key", 2, token: Token);
        (await ReadAsync("key")).ShouldBe([2, 1, 1]);

        FirstTransport.IsCut = null;
        await published;

        (await ReadAsync("key")).ShouldBe([2, 2, 2]);
    }

    [Fact]
    public async Task Auto_recovery_resends_a_removal_that_one_instance_missed()
    {
        await FillAsync("key");
        FirstTransport.IsCut = (to, operation) => (to.Name, operation) is ("n2", PeerOperation.Publish);
        Task published = PublishedAsync(All[0]);
        await All[0].RemoveAsync("key", token: Token);
        (await ReadAsync("key")).ShouldBe([0, 0, 1]);

        FirstTransport.IsCut = null;
        await published;

        (await ReadAsync("key")).ShouldBe([0, 0, 0]);
    }

    [Fact]
    public async Task The_backplane_resends_a_Set_notification_that_one_instance_missed()
    {
        await FillAsync("key");
        FirstTransport.IsCut = (to, operation) => (to.Name, operation) is ("n2", PeerOperation.Publish);
        await All[0].SetAsync("key", 2, token: Token);
        (await ReadAsync("key")).ShouldBe([2, 2, 1]);
        Task updated = FirstAsync(raised => All[2].Events.Memory.Set += (_, _) => raised());

        FirstTransport.IsCut = null;
        _instances.Clock.Advance(TimeSpan.FromSeconds(1));
        await updated;

        (await ReadAsync("key")).ShouldBe([2, 2, 2]);
    }

    [Theory]
    [InlineData("n2")]
    [InlineData("n1 n2")]
    public async Task Only_an_instance_that_missed_more_notifications_than_are_retried_expires_its_entries(string cut)
    {
        string[] keys = [.. Enumerable.Range(0, 50).Select(i => $"{i}".PadRight(50_000, '.'))];
        Func<Member, PeerOperation, bool> isCut =
            (to, operation) => operation is PeerOperation.Publish && cut.Contains(to.Name, StringComparison.Ordinal);

        // The retry of this earlier clear must not undo the expiration.
        FirstTransport.IsCut = isCut;
        await All[0].ClearAsync(token: Token);
        FirstTransport.IsCut = null;
        await FillAsync(keys[^1]);
        await FillAsync("unchanged");
        FirstTransport.IsCut = isCut;
        foreach (string key in keys) await All[0].SetAsync(key, 2, token: Token);
        (await ReadAsync(keys[^1]))[2].ShouldBe(1);

        FirstTransport.IsCut = null;
        _instances.Clock.Advance(TimeSpan.FromSeconds(1));

        await Wait.UntilAsync(async () => !(await ReadAsync(keys[^1])).Contains(1));
        (await ReadAsync("unchanged")).ShouldBe([1, cut is "n1 n2" ? 0 : 1, 0]);
    }

    [Fact]
    public async Task Entries_and_tag_removals_outlive_the_instance_that_made_them()
    {
        string[] keys = [.. Enumerable.Range(0, 20).Select(i => $"key-{i}")];
        foreach (string key in keys) await Named("other", 2).SetAsync(key, 1, tags: [key], token: Token);
        foreach (string key in keys[10..]) await Named("other", 2).RemoveByTagAsync(key, token: Token);

        await _instances[2].DisposeAsync();

        IFusionCache late = Named("other", 0); // this cache has received no backplane message
        foreach (string key in keys[..10]) (await ReadAsync(key, [late])).ShouldBe([1]);
        foreach (string key in keys[10..]) (await ReadAsync(key, [late])).ShouldBe([0]);
        await late.RemoveAsync(keys[0], options => options.ReThrowBackplaneExceptions = true, Token);
    }

    [Fact]
    public async Task A_cache_gets_no_notifications_after_its_backplane_is_removed()
    {
        await FillAsync("key");
        All[2].RemoveBackplane();

        await All[0].RemoveAsync("key", options => options.ReThrowBackplaneExceptions = true, Token);

        (await ReadAsync("key")).ShouldBe([0, 0, 1]);
    }

    public ValueTask InitializeAsync() => new(_instances.StartAsync(node =>
    {
        node.Services.AddSingleton<IPeerTransport, PartitionedTransport>();
        node.Services.AddFusionCache().WithPinyon().WithSystemTextJsonSerializer().WithOptions(Configure);
        node.Services.AddFusionCache("other").WithOptions(Configure).WithSystemTextJsonSerializer().WithPinyon();
    }));

    public ValueTask DisposeAsync() => _instances.DisposeAsync();

    private static void Configure(FusionCacheOptions options)
    {
        options.AutoRecoveryDelay = TimeSpan.FromMilliseconds(50);
        options.EnableSyncEventHandlersExecution = true;
        options.DefaultEntryOptions.SetDuration(TimeSpan.FromHours(1)).SetFailSafe(true);
        options.DefaultEntryOptions.AllowBackgroundBackplaneOperations = false;
        options.TagsDefaultEntryOptions.AllowBackgroundBackplaneOperations = false;
    }

    private static Task<int> FailAsync(IFusionCache cache) =>
        cache.GetOrSetAsync("key", _ => Task.FromException<int>(new TimeoutException()), token: Token).AsTask();

    private static Task MissAsync(IFusionCache cache) =>
        FirstAsync(raised => cache.Events.Distributed.Miss += (_, _) => raised());

    private static Task PublishedAsync(IFusionCache cache) =>
        FirstAsync(raised => cache.Events.Backplane.MessagePublished += (_, _) => raised());

    private static Task FirstAsync(Action<Action> subscribe)
    {
        var raised = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        subscribe(() => raised.TrySetResult());
        return raised.Task.WaitAsync(TimeSpan.FromMinutes(1), Token);
    }

    private IFusionCache[] Named(string name) => [.. Enumerable.Range(0, 3).Select(i => Named(name, i))];

    private IFusionCache Named(string name, int instance) =>
        _instances.Service<IFusionCacheProvider>(instance).GetCache(name);

    /// <summary>Puts the value 1 into the memory of all instances.</summary>
    private async Task FillAsync(string key, params string[] tags)
    {
        await All[0].SetAsync(key, 1, tags: tags, token: Token);
        (await ReadAsync(key)).ShouldBe([1, 1, 1]);
    }

    private async Task<List<int>> ReadAsync(string key, IFusionCache[]? caches = null)
    {
        List<int> values = [];
        foreach (IFusionCache cache in caches ?? All) values.Add(await cache.GetOrDefaultAsync<int>(key, token: Token));
        return values;
    }
}
