using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Testing;

public sealed class VirtualClusterTests
{
    private const string Key = "pine";

    [Fact]
    public void A_network_delay_applies_in_both_directions_until_it_is_healed() => Run(async (cluster, owner, other) =>
    {
        cluster.Delay(owner, TimeSpan.FromMilliseconds(200));
        (await TimeOfAsync(cluster, () => GetAsync(other))).ShouldBe(TimeSpan.FromMilliseconds(400));

        await cluster.HealAsync();
        (await TimeOfAsync(cluster, () => GetAsync(other))).ShouldBe(TimeSpan.Zero);
    });

    [Fact]
    public void A_partitioned_owner_sees_no_new_writes_until_the_partition_heals() =>
        Run(async (cluster, owner, other) =>
        {
            cluster.Partition(owner);
            (await GetAsync(other)).ShouldBeNull();
            await SetAsync(other, "two");
            (await GetAsync(owner)).ShouldBe("one");

            await cluster.HealAsync();

            foreach (VirtualNode node in cluster.Nodes) (await GetAsync(node)).ShouldBe("two", node.Name);
        });

    [Fact]
    public void A_partition_between_two_nodes_leaves_the_third_connected() => Run(async (cluster, owner, other) =>
    {
        cluster.Partition(owner, other);

        (await other.Node.PingAsync(owner.Name)).ShouldBeFalse();
        (await GetAsync(cluster.Nodes.Except([owner, other]).Single())).ShouldBe("one");
    });

    [Fact]
    public void Freezing_a_node_suspends_its_timers_and_replies() => Run(async (cluster, owner, other) =>
    {
        var timer = Task.Delay(TimeSpan.FromMilliseconds(1), owner.Get<TimeProvider>());
        cluster.Freeze(owner);
        Task<string?> read = GetAsync(other);
        await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(300));
        (timer.IsCompleted, read.IsCompleted).ShouldBe((false, false));

        await cluster.HealAsync();

        (timer.IsCompleted, await read).ShouldBe((true, "one"));
    });

    [Fact]
    public void Killing_an_owner_loses_its_entries_and_later_reassigns_its_keys() =>
        Run(async (cluster, owner, other) =>
        {
            cluster.Kill(owner);

            (await GetAsync(other)).ShouldBeNull();
            Should.Throw<InvalidOperationException>(() => owner.GetGroup()).Message
                .ShouldEndWith("was killed or stopped.");
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(6));
            cluster.GetOwner(Key).ShouldNotBe(owner);
        });

    [Fact]
    public void Replacing_the_nodes_one_by_one_loses_no_entry() => Run(async (cluster, _, _) =>
    {
        foreach (VirtualNode old in cluster.Nodes)
        {
            await cluster.AddAsync();
            await cluster.StopAsync(old);
        }

        cluster.Nodes[0].Node.Members.Select(member => member.Name).ShouldBe(["node4", "node5", "node6"]);
        (await GetAsync(cluster.Nodes[0])).ShouldBe("one");
    });

    [Fact]
    public void An_added_client_ignores_its_production_network_settings() => Run(async (cluster, _, _) =>
    {
        VirtualNode web = await cluster.AddClientAsync(pinyon =>
            pinyon.Configure(options => (options.Servers, options.PeerSecretFile) = ("pinyon:7946", "missing")));

        (await GetAsync(web)).ShouldBe("one");
        web.Node.Members.Length.ShouldBe(3);
    });

    [Fact]
    public void Real_time_mode_awaits_other_threads_while_timers_keep_firing() => Run((cluster, owner, _) =>
        cluster.InRealTimeAsync(() => Task.Run(async () =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(30));
            (await GetAsync(owner)).ShouldBe("one");
        })));

    [Fact]
    public void A_test_that_continues_on_another_thread_fails_with_advice() =>
        Should.Throw<InvalidOperationException>(() => Run(async (_, _, _) =>
        {
            var done = new TaskCompletionSource();
            Task waiting = WaitAsync();
            var thread = new Thread(done.SetResult);
            thread.Start();
            thread.Join();
            await waiting;

            async Task WaitAsync() => await done.Task;
        })).Message.ShouldEndWith("other threads in InRealTimeAsync.");

    [Fact]
    public void A_test_that_hangs_fails_and_its_services_are_disposed()
    {
        var service = new MemoryStream();

        Should.Throw<InvalidOperationException>(() => VirtualCluster.Run(
            1,
            pinyon => pinyon.Services.AddSingleton(_ => service),
            cluster => new TaskCompletionSource(cluster.Nodes[0].Get<MemoryStream>()).Task,
            TimeSpan.FromSeconds(9))).Message
            .ShouldStartWith("The test did not complete within 00:00:09 of virtual time.");

        service.CanRead.ShouldBeFalse();
    }

    [Fact]
    public void Run_rethrows_an_exception_from_the_test() =>
        Should.Throw<FormatException>(() => Run((_, _, _) => throw new FormatException()));

    private static void Run(Func<VirtualCluster, VirtualNode, VirtualNode, Task> test) =>
        VirtualCluster.Run(3, pinyon => pinyon.AddGroup("default", group => group.ReplicaCount = 0), async cluster =>
        {
            VirtualNode owner = cluster.GetOwner(Key);
            await SetAsync(owner, "one");
            await test(cluster, owner, cluster.Nodes.First(node => node != owner));
        });

    private static async Task<TimeSpan> TimeOfAsync(VirtualCluster cluster, Func<Task> work)
    {
        long start = cluster.Time.GetTimestamp();
        await work();
        return cluster.Time.GetElapsedTime(start);
    }

    private static ValueTask SetAsync(VirtualNode node, string value) =>
        node.GetGroup().SetAsync(Key, new CacheValue(Encoding.UTF8.GetBytes(value)));

    private static async Task<string?> GetAsync(VirtualNode node) =>
        await node.GetGroup().GetAsync(Key) is { } entry ? Encoding.UTF8.GetString(entry.Bytes.Span) : null;
}
