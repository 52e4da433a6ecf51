using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Tests the single-load guarantee for factories: the key's owner grants the load lease to one caller in the cluster.
/// </summary>
public sealed class LoadLeaseTests
{
    private const string Key = Trio.Key;

    /// <summary>dotnet/extensions#6759. Eight seconds are longer than a request to the owner may take.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(8)]
    public void A_thousand_concurrent_misses_on_three_nodes_run_the_factory_once(double seconds) =>
        Trio.Run(async trio =>
        {
            string[] values = await Task.WhenAll(
                Enumerable.Range(0, 1000).Select(i => trio.GetAsync(trio.All[i % 3], $"{i}", seconds)));

            values.Distinct().ShouldHaveSingleItem();
            trio.Loads.ShouldBe(1);
            trio.Seconds.ShouldBe(seconds, tolerance: 0.01);
        });

    [Fact]
    public void A_factory_whose_key_was_removed_is_still_cancelled_with_its_last_caller() => Trio.Run(async trio =>
    {
        using var callers = new CancellationTokenSource();
        CancellationToken given = default;
        Task[] both = [GetAsync(), GetAsync()];
        await trio.PassAsync(0.1);
        await trio.A.RemoveAsync(Trio.Key);
        await trio.PassAsync(0.1);

        callers.Cancel();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(both));
        given.IsCancellationRequested.ShouldBeTrue();

        async Task GetAsync() => await trio.A.GetOrCreateAsync(Trio.Key, LoadAsync, cancellationToken: callers.Token);

        async ValueTask<string> LoadAsync(CancellationToken token)
        {
            given = given.CanBeCanceled ? given : token;
            await trio.PassAsync(5);
            return "late";
        }
    });

    [Fact]
    public void A_throwing_factory_fails_local_callers_and_releases_the_lease_at_once() => Trio.Run(async trio =>
    {
        Task<string>[] failing = [trio.GetAsync(trio.A, null, 1), trio.GetAsync(trio.A, "joined")];
        await trio.PassAsync(0.1);

        (await trio.GetAsync(trio.B, "b")).ShouldBe("b");

        trio.Seconds.ShouldBe(1, tolerance: 0.01);
        foreach (Task<string> each in failing) await Assert.ThrowsAsync<IOException>(() => each);
        trio.Loads.ShouldBe(2);
    });

    /// <summary>The request of a caller that stops waiting disposes the objects that its factory uses.</summary>
    [Theory]
    [InlineData("cancelled")]
    [InlineData("timed out")]
    public void One_waiting_caller_runs_its_own_factory_if_a_factory_fails_without_its_caller(string how) =>
        Trio.Run(async trio =>
        {
            using var first = new CancellationTokenSource();
            var timeout = new PinyonEntryOptions { FactoryHardTimeout = TimeSpan.FromSeconds(0.5) };
            Task<string> aborted = trio.GetAsync(trio.A, null, 1, how is "timed out" ? timeout : null, first.Token);
            await trio.PassAsync(0.1);
            Task<string>[] waiting = [trio.GetAsync(trio.A, "own", 1), trio.GetAsync(trio.A, "own", 1)];
            await trio.PassAsync(0.1);

            if (how is "cancelled") first.Cancel();

            (await Task.WhenAll(waiting)).ShouldBe(["own", "own"]);
            trio.Loads.ShouldBe(2);
            aborted.IsCompletedSuccessfully.ShouldBeFalse();
            await trio.ShouldAllHaveAsync("own");
        });

    [Fact]
    public void A_waiting_callers_factory_is_preferred_to_the_fail_safe_value_of_an_abandoned_one() =>
        Trio.Run(async trio =>
        {
            var options = new PinyonEntryOptions { IsFailSafeEnabled = true };
            await trio.GetAsync(trio.A, "old", options: options);
            await trio.A.ExpireAsync(Key);
            using var first = new CancellationTokenSource();
            _ = trio.GetAsync(trio.A, null, 1, options, first.Token);
            await trio.PassAsync(0.1);
            Task<string> waiting = trio.GetAsync(trio.A, "new", options: options);
            await trio.PassAsync(0.1);

            first.Cancel();

            (await waiting).ShouldBe("new");
        });

    [Fact]
    public void Fail_safe_protects_an_origin_that_fails_only_after_each_initiator_has_timed_out() =>
        Trio.Run(async trio =>
        {
            var options =
                new PinyonEntryOptions { IsFailSafeEnabled = true, FactoryHardTimeout = TimeSpan.FromSeconds(1) };
            await trio.GetAsync(trio.A, "old", options: options);
            await trio.A.ExpireAsync(Key);

            List<Task<string>> calls = [];
            while (trio.Seconds < 30)
            {
                calls.Add(trio.GetAsync(trio.A, null, 5, options));
                await trio.PassAsync(0.3);
            }

            trio.Loads.ShouldBe(3);
            (await Task.WhenAll(calls)).ShouldAllBe(value => value == "old");
        });

    [Fact]
    public void The_lease_of_a_killed_instance_is_released_within_two_seconds() => Trio.Run(async trio =>
    {
        _ = trio.GetAsync(trio.A, "a", 60);
        await trio.PassAsync(1);
        trio.Cluster.Kill(trio.Nodes[1]);

        await Task.WhenAll(trio.GetAsync(trio.B, "next", 0.1), trio.GetAsync(trio.Owner, "next", 0.1));

        trio.Seconds.ShouldBeLessThan(3.2);
        trio.Loads.ShouldBe(2);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_hanging_factory_loses_its_lease_after_the_load_timeout(bool isSameInstance) => Trio.Run(async trio =>
    {
        Task<string> hanging = trio.GetAsync(trio.A, "a", 1000);
        await trio.PassAsync(1);

        (await trio.GetAsync(isSameInstance ? trio.A : trio.B, "next")).ShouldBe("next");

        trio.Seconds.ShouldBeInRange(10, 10.6);
        (await Assert.ThrowsAsync<TimeoutException>(() => hanging)).Message.ShouldContain("MaxFactoryTime, 100 s");
    });

    [Fact]
    public void A_slow_factory_runs_only_twice_and_the_first_result_is_stored() => Trio.Run(async trio =>
    {
        _ = trio.GetAsync(trio.A, "first", 35);
        await trio.PassAsync(1);

        await Task.WhenAll(Enumerable.Range(0, 30).Select(i => trio.GetAsync(trio.All[i % 3], "later", 35)));

        trio.Loads.ShouldBe(2);
        await trio.ShouldAllHaveAsync("first");
    });

    [Fact]
    public void A_factory_is_cancelled_and_loses_its_lease_only_when_all_callers_cancel() => Trio.Run(async trio =>
    {
        using CancellationTokenSource first = new(TimeSpan.FromSeconds(1), trio.Cluster.Time);
        using CancellationTokenSource last = new(TimeSpan.FromSeconds(3), trio.Cluster.Time);
        CancellationToken seen = default;
        Task<string> starter = trio.A.GetOrCreateAsync(Key, NeverAsync, cancellationToken: first.Token).AsTask();
        await trio.PassAsync(0.1);
        _ = trio.GetAsync(trio.A, "joined", token: last.Token);
        Task<string> other = trio.GetAsync(trio.B, "b");

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starter);
        seen.IsCancellationRequested.ShouldBeFalse();
        (await other).ShouldBe("b");

        seen.IsCancellationRequested.ShouldBeTrue();
        trio.Seconds.ShouldBe(3, tolerance: 0.01);

        ValueTask<string> NeverAsync(CancellationToken token)
        {
            (seen = token).Register(() => throw new InvalidOperationException("A callback that throws."));
            return new(new TaskCompletionSource<string>().Task);
        }
    });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void A_load_invalidated_remotely_is_neither_stored_nor_given_to_later_callers(string how) =>
        Trio.Run(async trio =>
        {
            Task<string> early = trio.GetAsync(trio.A, "old", 0.3);
            await trio.PassAsync(0.1);
            await Trio.InvalidateAsync(trio.B, how);

            (await trio.GetAsync(trio.A, "new")).ShouldBe("new");

            (await early).ShouldBe("old");
            await trio.ShouldAllHaveAsync("new");
        });

    [Fact]
    public void A_load_is_not_stored_after_a_newer_write_even_if_the_write_has_expired() => Trio.Run(async trio =>
    {
        Task<string> early = trio.GetAsync(trio.A, "old", 5);
        await trio.PassAsync(0.1);
        await trio.B.SetAsync(Key, "set", new() { Expiration = TimeSpan.FromMilliseconds(1) });

        await early;

        await trio.ShouldAllHaveAsync(null);
    });

    [Fact]
    public void No_caller_waits_for_more_than_two_loads_despite_frequent_removals() => Trio.Run(async trio =>
    {
        Task all = Task.WhenAll(Enumerable.Range(0, 25).Select(_ => trio.GetAsync(trio.A, "value", 0.7)));

        for (; !all.IsCompleted; await trio.PassAsync(0.2)) await trio.B.RemoveAsync(Key);

        trio.Loads.ShouldBeLessThanOrEqualTo(2);
    });

    [Fact]
    public void An_uncacheable_value_lets_all_waiting_instances_load_in_parallel() => Trio.Run(async trio =>
    {
        await Task.WhenAll(trio.All.Select(at => trio.GetAsync(at, "value", 1, new() { Expiration = TimeSpan.Zero })));

        trio.Seconds.ShouldBe(2, tolerance: 0.01);
    });

    [Fact]
    public void No_instance_waits_for_more_than_three_loads_when_the_origin_fails() => Trio.Run(async trio =>
    {
        for (int i = 0; i < 3; i++) await trio.Cluster.AddAsync();
        double began = trio.Seconds;

        await Assert.ThrowsAsync<IOException>(() => Task.WhenAll(trio.All.Select(at => trio.GetAsync(at, null, 5))));

        (trio.Seconds - began).ShouldBe(15, tolerance: 0.01);
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_value_is_cached_when_the_origin_recovers_after_two_failures() => Trio.Run(async trio =>
    {
        _ = trio.GetAsync(trio.A, null, 0.2);
        await trio.PassAsync(0.1);
        _ = trio.GetAsync(trio.B, null, 0.2);
        await trio.PassAsync(0.2);

        await trio.GetAsync(trio.Owner, "value", 0.2);

        await trio.ShouldAllHaveAsync("value");
    });

    [Fact]
    public void A_failure_after_a_cancelled_load_passes_the_lease_to_one_instance() => Trio.Run(async trio =>
    {
        PinyonHybridCache fourth = (await trio.Cluster.AddAsync()).Get<PinyonHybridCache>();
        using CancellationTokenSource soon = new(TimeSpan.FromSeconds(0.2), trio.Cluster.Time);
        _ = trio.GetAsync(trio.A, "cancelled", 60, token: soon.Token);
        await trio.PassAsync(0.1);
        _ = trio.GetAsync(trio.B, null, 0.2);
        await trio.PassAsync(0.2);

        await Task.WhenAll(trio.GetAsync(trio.Owner, "value", 0.2), trio.GetAsync(fourth, "value", 0.2));

        trio.Loads.ShouldBe(3);
    });

    [Fact]
    public void Waiters_on_a_hung_factory_resume_after_the_load_timeout_despite_a_removal() => Trio.Run(async trio =>
    {
        _ = trio.GetAsync(trio.B, null, 5);
        await trio.PassAsync(0.1);
        _ = trio.GetAsync(trio.A, "hanging", 1000);
        await trio.PassAsync(0.1);
        Task<string> waiter = trio.GetAsync(trio.A, "next");
        await trio.PassAsync(6);

        await trio.B.RemoveAsync(Key);

        (await waiter).ShouldBe("next");
        trio.Seconds.ShouldBeLessThan(16);
    });

    [Fact]
    public void A_load_is_stored_even_if_unrelated_tags_are_removed_meanwhile() => Trio.Run(async trio =>
    {
        Task<string> load = trio.GetAsync(trio.A, "kept", 1);
        await trio.PassAsync(0.1);
        await trio.B.RemoveByTagAsync("other");

        await load;

        await trio.ShouldAllHaveAsync("kept");
    });

    [Fact]
    public void Killing_the_owner_during_a_load_fails_no_call_and_adds_at_most_one_load() => Trio.Run(async trio =>
    {
        Task<string>[] calls = [.. new[] { trio.A, trio.B, trio.A, trio.B }.Select(at => trio.GetAsync(at, "v", 1))];
        await trio.PassAsync(0.2);
        trio.Cluster.Kill(trio.Nodes[0]);

        (await Task.WhenAll(calls)).ShouldAllBe(value => value == "v");

        trio.Loads.ShouldBeLessThanOrEqualTo(2);
    });

    [Fact]
    public void A_loaded_value_with_a_replica_survives_the_loss_of_its_owner() => Trio.Run(
        async trio =>
        {
            await trio.GetAsync(trio.Owner, "kept");
            await trio.PassAsync(0.1);

            trio.Cluster.Kill(trio.Nodes[0]);

            await trio.ShouldAllHaveAsync("kept");
        },
        more: pinyon => pinyon.AddGroup("hybrid", group => group.ReplicaCount = 1));

    [Fact]
    public void A_partitioned_client_runs_its_factories_without_a_lease() => Trio.Run(async trio =>
    {
        VirtualNode guest = await trio.Cluster.AddClientAsync(add => add.AddHybridCache());
        trio.Cluster.Partition(guest);

        (await trio.GetAsync(guest.Get<PinyonHybridCache>(), "alone")).ShouldBe("alone");

        await Assert.ThrowsAsync<CacheException>(async () => await guest.Get<PinyonHybridCache>().RemoveAsync(Key));
        await Assert.ThrowsAsync<CacheException>(async () => await guest.Get<HybridCache>().RemoveByTagAsync("tree"));
    });

    [Fact]
    public void A_factory_that_requests_its_own_key_does_not_deadlock() => Trio.Run(async trio =>
    {
        (await trio.A.GetOrCreateAsync(Key, async _ => await trio.GetAsync(trio.A, "inner", token: default) + "!"))
            .ShouldBe("inner!");
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await EndlessAsync(default));
        trio.Seconds.ShouldBe(0);

        ValueTask<string> EndlessAsync(CancellationToken token) =>
            trio.A.GetOrCreateAsync("endless", EndlessAsync, cancellationToken: token);
    });

    [Fact]
    public void Factories_that_deadlock_across_instances_time_out_at_their_deadline() => Trio.Run(async trio =>
    {
        ExecutionContext request = ExecutionContext.Capture()!;

        await Assert.ThrowsAsync<TimeoutException>(() => AskAsync(0, default));

        trio.Seconds.ShouldBe(100, tolerance: 0.1);
        await trio.PassAsync(1);
        (await trio.GetAsync(trio.A, "later")).ShouldBe("later");

        async Task<string> AskAsync(int hop, CancellationToken token)
        {
            ExecutionContext.Restore(request);   // as over HTTP
            return await trio.All[hop % 2].GetOrCreateAsync(
                Key, async inner => await AskAsync(hop + 1, inner), cancellationToken: token);
        }
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void Factories_run_uncached_when_leases_exceed_their_memory_limit() => Trio.Run(
        async trio =>
        {
            string[] keys = [.. Enumerable.Range(0, 500).Select(i => $"{{{Key}}}{i}".PadRight(20_000))];

            await LoadAllAsync();
            int refused = trio.Count(HybridCacheEventKind.ClusterFailed);
            await LoadAllAsync();

            refused.ShouldBe(keys.Length - ((8 << 20) / 20_512));
            trio.Count(HybridCacheEventKind.ClusterFailed).ShouldBe(refused);

            Task LoadAllAsync() => Task.WhenAll(keys.Select(key => trio.A.GetOrCreateAsync(key, async _ =>
            {
                await trio.PassAsync(0.2);
                return 1;
            }).AsTask()));
        },
        options => options.MaxKeyLength = 20_000,
        pinyon => pinyon.AddGroup("hybrid", group => group.UseHashTags = true));

    [Fact]
    public void Disposing_the_cache_during_a_load_fails_callers_and_releases_the_lease() => Trio.Run(async trio =>
    {
        Task<string> waiting = trio.GetAsync(trio.A, "a", 60);
        await trio.PassAsync(0.1);

        ((IDisposable)trio.A).Dispose();

        await Assert.ThrowsAsync<ObjectDisposedException>(() => waiting);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => trio.GetAsync(trio.A, "a"));
        (await trio.GetAsync(trio.B, "b")).ShouldBe("b");
        trio.Seconds.ShouldBeLessThan(2.2);
    });
}
