using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Transactions;
using Pinyon.Messages;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Loading;

/// <summary>The rules under which a loader runs hold for every way to supply one, on real threads.</summary>
[Trait("Tier", "integration")]
public sealed class LoaderRuleTests
{
    private const int Limit = 4;

    private static readonly AsyncLocal<string?> Tenant = new();

    private readonly TaskCompletionSource _release = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static TheoryData<LoaderKind> Kinds => new(Enum.GetValues<LoaderKind>());

    public static MatrixTheoryData<LoaderKind, int> KindsAndSizes => new(Enum.GetValues<LoaderKind>(), [1, 3]);

    [Theory]
    [MemberData(nameof(KindsAndSizes))]
    public Task A_load_has_no_ambient_value_of_any_caller_but_its_own_trace(LoaderKind kind, int instances) =>
        RunAsync(kind, instances, async cluster =>
        {
            var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
            cluster.Origin = async (_, key) =>
            {
                string seen = $"{Tenant.Value}{Transaction.Current}{Activity.Current?.GetBaggageItem("tenant")}";
                if (ReferenceEquals(CultureInfo.CurrentCulture, culture)) seen += "culture";
                if (instances == 1 && Activity.Current?.RootId != key) seen += "another trace";
                await _release.Task;
                return seen;
            };
            Task<string?>[] reads = [.. Enumerable.Range(0, 40).Select(ReadAsync)];

            await Wait.UntilAsync(() => cluster.Misses >= reads.Length);
            _release.SetResult();

            (await Task.WhenAll(reads)).ShouldAllBe(seen => seen == "");

            async Task<string?> ReadAsync(int tenant)
            {
                using Activity trace = new Activity("request").SetIdFormat(ActivityIdFormat.W3C).Start();
                if (tenant % 2 == 0) trace.AddBaggage("tenant", $"{tenant}");
                Tenant.Value = $"{tenant}";
                CultureInfo.CurrentCulture = culture;
                using var transaction = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled);
                return await cluster.GetAsync(tenant, trace.RootId!);
            }
        });

    [Theory]
    [MemberData(nameof(Kinds))]
    public Task No_read_exceeds_the_limit(LoaderKind kind) => RunAsync(kind, instances: 1, async cluster =>
    {
        string[] keys = CreateKeys(20);
        if (kind is LoaderKind.Unshared) await cluster.GetManyAsync(0, keys);
        long earlier = cluster.Misses;
        cluster.Origin = HoldAsync;
        Task<string?[]> reads = Task.WhenAll(keys.Select(key => cluster.GetAsync(0, key)));

        await Wait.UntilAsync(() => cluster.Misses >= earlier + keys.Length || cluster.Peak > Limit);
        await Wait.UntilAsync(() => cluster.Running >= Limit);
        _release.SetResult();

        (await reads).ShouldBe(keys);
        cluster.Peak.ShouldBe(Limit);
    });

    [Theory]
    [MemberData(nameof(Kinds))]
    public Task A_batch_that_outlasts_all_timeouts_is_not_refused(LoaderKind kind) =>
        RunAsync(kind, instances: 1, async cluster =>
        {
            ConcurrentQueue<TaskCompletionSource> waiting = [];
            cluster.Origin = async (_, key) =>
            {
                var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                waiting.Enqueue(turn);
                await turn.Task;
                return key;
            };
            string[] keys = CreateKeys(12 * Limit);
            Task<string?[]> batch = cluster.GetManyAsync(0, keys);

            // Each round of loads takes a second.
            for (int round = 0; !batch.IsCompleted; round++)
            {
                await WhenAsync(() => !waiting.IsEmpty || batch.IsCompleted);
                if (round < 12) await cluster.PassAsync(1_000);
                for (int i = waiting.Count; i > 0 && waiting.TryDequeue(out TaskCompletionSource? turn); i--)
                {
                    turn.SetResult();
                }
            }

            (await batch).ShouldBe(keys);
            cluster.Peak.ShouldBeLessThanOrEqualTo(Limit);
        });

    [Theory]
    [MemberData(nameof(KindsAndSizes))]
    public Task Loaders_that_hold_all_permits_get_the_parents_that_they_read(LoaderKind kind, int instances) =>
        RunAsync(kind, instances, async cluster =>
        {
            cluster.Origin = async (instance, key) =>
            {
                if (key.Length == 1) return key;
                await _release.Task;
                return await cluster.GetAsync(instance, key[^1..]) + key[..^1];
            };
            string[] keys = [.. Enumerable.Range(100, 300).Select(static i => $"{i}")];
            Task<string?[]> reads = Task.WhenAll(keys.Select((key, i) => cluster.GetAsync(i, key)));

            await Wait.UntilAsync(() => cluster.Misses >= keys.Length);
            _release.SetResult();

            (await reads).ShouldBe(keys.Select(static key => key[^1..] + key[..^1]));
            cluster.Peak.ShouldBeLessThanOrEqualTo(2 * Limit * instances);
        });

    [Theory]
    [MemberData(nameof(Kinds))]
    public Task A_queued_load_starts_when_a_loader_waits_for_it(LoaderKind kind) =>
        RunAsync(kind, instances: 1, async cluster =>
        {
            cluster.Origin = async (instance, key) =>
            {
                if (key is "parent") return key;
                await _release.Task;
                return (await cluster.GetAsync(instance, "parent"))!;
            };
            List<Task<string?>> reads = [.. CreateKeys(Limit).Select(key => cluster.GetAsync(0, key))];
            await Wait.UntilAsync(() => cluster.Running == Limit);
            reads.Add(cluster.GetAsync(0, "parent"));
            await Wait.UntilAsync(() => cluster.Misses > Limit);

            _release.SetResult();

            (await Task.WhenAll(reads)).ShouldAllBe(value => value == "parent");
        });

    [Theory]
    [MemberData(nameof(KindsAndSizes))]
    public Task A_loader_lends_its_permit_to_each_of_its_concurrent_reads_in_turn(LoaderKind kind, int instances) =>
        RunAsync(kind, instances, group => group.MaxConcurrentLoads = 1, async cluster =>
        {
            string[] parts = CreateKeys(20);
            cluster.Origin = async (instance, key) =>
            {
                await Task.Yield();
                if (key is not "whole") return key;
                Task<string?[]> singles = Task.WhenAll(parts[..10].Select(part => cluster.GetAsync(instance, part)));
                Task<string?[]> batch = cluster.GetManyAsync(instance, parts[10..]);
                return string.Concat([.. await singles, .. await batch]);
            };

            (await cluster.GetAsync(0, "whole")).ShouldBe(string.Concat(parts));
            cluster.Peak.ShouldBeLessThanOrEqualTo(instances + 1);
        });

    [Theory]
    [MemberData(nameof(KindsAndSizes))]
    public Task A_chain_of_loads_may_be_longer_than_the_limit(LoaderKind kind, int instances) =>
        RunAsync(kind, instances, async cluster =>
        {
            // Each reader of an unshared object loads it again, so its chain would need 2^100 loads. These are known.
            ConcurrentDictionary<string, string> known = new() { ["x"] = "x" };
            cluster.Origin = async (instance, key) => known.TryGetValue(key, out string? value)
                ? value
                : known[key] = await cluster.GetAsync(instance, key[1..]) + "x";
            string last = new('x', 100);

            (await cluster.GetAsync(0, last)).ShouldBe(last);
        });

    [Theory]
    [MemberData(nameof(KindsAndSizes))]
    public Task A_cycle_ends_by_the_load_timeout_with_a_message_about_cycles(LoaderKind kind, int instances) =>
        RunAsync(kind, instances, async cluster =>
        {
            cluster.Origin = async (instance, key) => (await cluster.GetAsync(instance, key is "hen" ? "egg" : "hen"))!;
            Task read = cluster.GetAsync(0, "hen");
            await Wait.UntilAsync(() => cluster.Running == 2);

            await cluster.PassAsync(10_100);

            (await Should.ThrowAsync<CacheException>(read)).Message.ShouldContain("cycle");
        });

    [Theory]
    [MemberData(nameof(Kinds))]
    public Task Loads_queue_for_as_long_as_an_explicit_load_timeout(LoaderKind kind) => RunAsync(
        kind,
        instances: 1,
        group => (group.MaxConcurrentLoads, group.LoadTimeout) = (Limit, TimeSpan.FromMinutes(5)),
        async cluster =>
        {
            cluster.Origin = HoldAsync;
            string[] keys = CreateKeys(60);
            Task<string?[]> reads = Task.WhenAll(keys.Select(key => cluster.GetAsync(0, key)));
            await Wait.UntilAsync(() => cluster.Misses >= keys.Length);

            await cluster.PassAsync(7_000);
            _release.SetResult();

            (await reads).ShouldBe(keys);
            cluster.Peak.ShouldBe(Limit);
        });

    [Theory]
    [InlineData(LoaderKind.Bytes)]
    [InlineData(LoaderKind.BatchOfBytes)]
    [InlineData(LoaderKind.ClassOfBytes)]
    [InlineData(LoaderKind.Blocking)]
    [InlineData(LoaderKind.Lambda)]
    [InlineData(LoaderKind.BatchLambda)]
    [InlineData(LoaderKind.TypedClass)]
    [InlineData(LoaderKind.Unshared)]
    public Task An_attempt_whose_answer_is_late_is_repeated(LoaderKind kind) => RunAsync(kind, 2, async cluster =>
    {
        string key = CreateKeys(100).First(key => cluster.GetOwner(key) is "member1");
        cluster.Origin = HoldAsync;
        cluster.Network.BeforeReply =
            (_, request) => request.Operation is PeerOperation.Load ? new(_release.Task) : default;
        Task<string?> read = cluster.GetAsync(0, key);
        await Wait.UntilAsync(() => cluster.Running == 1);

        await cluster.PassAsync(3_200);
        _release.SetResult();

        (await read).ShouldBe(key);
    });

    private static string[] CreateKeys(int count) => [.. Enumerable.Range(0, count).Select(static i => $"key{i}")];

    // Polls without a delay, because the test does so for every load.
    private static async Task WhenAsync(Func<bool> condition)
    {
        while (!condition())
        {
            TestContext.Current.CancellationToken.ThrowIfCancellationRequested();
            await Task.Delay(TimeSpan.FromMilliseconds(1), TimeProvider.System);
        }
    }

    private Task RunAsync(LoaderKind kind, int instances, Func<LoaderCluster, Task> test) =>
        RunAsync(kind, instances, static group => group.MaxConcurrentLoads = Limit, test);

    private async Task RunAsync(
        LoaderKind kind, int instances, Action<GroupOptions> configure, Func<LoaderCluster, Task> test)
    {
        await using var cluster = new LoaderCluster(kind);
        await cluster.StartAsync(instances, configure);
        try
        {
            // The cluster's clock stands still, so loads that wait for each other would wait forever.
            await test(cluster).WaitAsync(TimeSpan.FromMinutes(1), TimeProvider.System);
        }
        finally
        {
            _release.TrySetResult();
        }
    }

    private async Task<string> HoldAsync(int instance, string key)
    {
        await _release.Task;
        return key;
    }
}
