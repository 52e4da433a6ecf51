using System.Text;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Tests.NearCaching;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Procedures;

/// <summary>Tests that readers, writers, loads and near caches see all writes of a transaction or none.</summary>
public sealed class ProcedureIsolationTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    // The transaction sets a and b from "old" to "half", lets another thread start an operation, and sets a to "new".
    [Theory]
    [InlineData("get", "new", "new half")]
    [InlineData("stream", "new", "new half")]
    [InlineData("touch", "3", "new half")]
    [InlineData("read-only transaction", "new half", "new half")]
    [InlineData("set", "", "other half")]
    [InlineData("expire", "True 3", "new half")]
    [InlineData("remove", "True", "nil half")]
    [InlineData("clear", "", "nil nil")]
    public async Task A_concurrent_operation_takes_effect_after_the_transaction(
        string operation, string result, string values)
    {
        await using var cluster = TestCluster.Of("a");
        CacheGroup group = cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup);
        group.TryRun("set a old; set b old");
        Task<string>? concurrent = null;
        var thread = new Thread(() => concurrent = RunAsync(group, operation)) { IsBackground = true };

        using (ProcedureContext transaction = group.Api.CreateProcedureContext(ProcedureKind.Update))
        {
            transaction.Declare("a"u8);
            transaction.Declare("b"u8);
            transaction.TryBegin().ShouldBeTrue();
            transaction.Set("a"u8, "half"u8, default);
            transaction.Set("b"u8, "half"u8, default);
            thread.Start();
            SpinWait.SpinUntil(() => IsBlockedOrDone(thread), Timeout).ShouldBeTrue();
            transaction.Set("a"u8, "new"u8, default);
        }

        thread.Join(Timeout).ShouldBeTrue();
        (await concurrent!.WaitAsync(Timeout, Cancellation)).ShouldBe(result);
        group.TryRun("get a; get b").ShouldBe(values);
    }

    [Fact]
    public async Task Concurrent_transfers_between_two_keys_preserve_their_sum()
    {
        await using var cluster = TestCluster.Of("a");
        Script.Register(cluster["a"]);
        CacheGroup group = cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup);
        group.TryRun("set a 0; set b 0; set zero 0");

        await Task.WhenAll(
            RepeatAsync(() => Task.FromResult(group.TryRun("add a 1; add zero 1; add b -1; add zero -1; add n 1"))),
            RepeatAsync(() => group.RunAsync("add n 1; add b 3; add a -3")),
            RepeatAsync(() => group.IncrementAsync("n", cancellationToken: Cancellation).AsTask()),
            RepeatAsync(async () =>
            {
                (await GetAsync(group, "zero")).ShouldBe("0");
                group.TryRun("get a; get b", ProcedureKind.ReadOnly)!.Split(' ').Sum(int.Parse).ShouldBe(0);
            })).WaitAsync(Timeout, Cancellation);

        group.TryRun("get n; get a").ShouldBe("15000 -10000");

        static Task RepeatAsync(Func<Task> action) => Task.Run(
            async () =>
            {
                for (int i = 0; i < 5000; i++) await action();
            },
            Cancellation);
    }

    [Fact]
    public async Task A_transaction_runs_after_all_near_cache_copies_of_its_keys_are_invalidated()
    {
        await using var cluster = new NearCacheCluster();
        Script.Register(cluster['a']);
        CacheKey first = cluster.KeyOf("first");
        CacheKey second = cluster.KeyOf("second");
        string script = $"set {first} new; set {second} new";
        cluster.On('a').TryRun($"set {first} old; set {second} old").ShouldNotBeNull();
        await cluster.NearCacheAsync('b', second);
        TaskCompletionSource invalidation = cluster.HoldRequests(PeerOperation.Invalidate);

        cluster.On('a').TryRun(script).ShouldBeNull();
        Task<string> routed = cluster.On('c').RunAsync(script);

        (await cluster.GetAsync('b', first)).ShouldBe("old");
        invalidation.SetResult();
        (await routed.WaitAsync(Timeout, Cancellation)).ShouldBe("Stored Stored");
        (await cluster.GetAsync('b', first)).ShouldBe("new");
        (await cluster.GetAsync('b', second)).ShouldBe("new");
    }

    [Fact]
    public void A_transaction_that_writes_a_key_revokes_its_load_lease() => GroupCluster.Run(
        options => options.ReplicaCount = 0,
        async cluster =>
        {
            CacheGroup group = cluster.GetOwner("k", "files").GetGroup("files");
            LoadLeaseToken lease = (await group.GetOrLeaseAsync("k", TimeSpan.FromSeconds(30))).Lease.ShouldNotBeNull();
            Task<GetOrLeaseResult> waiter = group.GetOrLeaseAsync("k", TimeSpan.FromSeconds(30)).AsTask();
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(10));

            group.TryRun("set k new").ShouldBe("Stored");

            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(10));
            waiter.IsCompleted.ShouldBeTrue();
            (await group.ReleaseLeaseAsync("k", lease)).ShouldBeFalse();
            (await GetAsync(group, "k")).ShouldBe("new");
        });

    private static bool IsBlockedOrDone(Thread thread) =>
        (thread.ThreadState & (ThreadState.WaitSleepJoin | ThreadState.Stopped)) != ThreadState.Running;

    private static async Task<string?> GetAsync(CacheGroup group, CacheKey key) =>
        await group.GetAsync(key, CancellationToken.None) is { } entry
            ? Encoding.ASCII.GetString(entry.Bytes.Span)
            : null;

    private static async Task<string> RunAsync(CacheGroup group, string operation)
    {
        CancellationToken none = CancellationToken.None;
        switch (operation)
        {
            case "get":
                return await GetAsync(group, "a") ?? "nil";
            case "stream":
                using (var reader = new StreamReader((await group.OpenReadAsync("a", 0, none))!))
                {
                    return await reader.ReadToEndAsync(none);
                }

            case "touch":
                return $"{(await group.TouchAsync("a", none))?.Length}";
            case "read-only transaction":
                return group.TryRun("get a; get b", ProcedureKind.ReadOnly)!;
            case "expire":
                bool exists = await group.ExpireAsync("a", TimeSpan.FromHours(3), none);
                return $"{exists} {(await group.TouchAsync("a", none))?.TimeToLive?.TotalHours:F0}";
            case "remove":
                return $"{await group.RemoveAsync("a", none)}";
            case "set":
                await group.SetAsync("a", new CacheValue("other"u8.ToArray()), none);
                return "";
            default:
                await group.ClearAsync(none);
                return "";
        }
    }
}
