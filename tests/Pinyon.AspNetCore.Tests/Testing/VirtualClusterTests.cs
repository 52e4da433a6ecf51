using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Testing;

public sealed class VirtualClusterTests
{
    private const string Key = "pine";

    [Fact]
    public void Delay_OfTheOwner_CostsARequestTwiceThatUntilItIsHealed() => Run(async (cluster, owner, other) =>
    {
        cluster.Delay(owner, TimeSpan.FromMilliseconds(200));
        (await TimeOfAsync(cluster, () => GetAsync(other))).ShouldBe(TimeSpan.FromMilliseconds(400));

        await cluster.HealAsync();
        (await TimeOfAsync(cluster, () => GetAsync(other))).ShouldBe(TimeSpan.Zero);
    });

    [Fact]
    public void Partition_OfTheOwner_HidesWritesFromItUntilItIsHealed() => Run(async (cluster, owner, other) =>
    {
        cluster.Partition(owner);
        (await GetAsync(other)).ShouldBeNull();
        await SetAsync(other, "two");
        (await GetAsync(owner)).ShouldBe("one");

        await cluster.HealAsync();

        foreach (VirtualNode node in cluster.Nodes) (await GetAsync(node)).ShouldBe("two", node.Name);
    });

    [Fact]
    public void Partition_BetweenTwo_LeavesTheThirdConnected() => Run(async (cluster, owner, other) =>
    {
        cluster.Partition(owner, other);

        (await other.Node.PingAsync(owner.Name)).ShouldBeFalse();
        (await GetAsync(cluster.Nodes.Except([owner, other]).Single())).ShouldBe("one");
    });

    [Fact]
    public void Freeze_OfTheOwner_SuspendsItsTimersAndReplies() => Run(async (cluster, owner, other) =>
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
    public void Kill_OfTheOwner_LosesItsEntriesAndThenItsKeys() => Run(async (cluster, owner, other) =>
    {
        cluster.Kill(owner);

        (await GetAsync(other)).ShouldBeNull();
        Should.Throw<InvalidOperationException>(() => owner.GetGroup()).Message.ShouldEndWith("was killed or stopped.");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(6));
        cluster.GetOwner(Key).ShouldNotBe(owner);
    });

    [Fact]
    public void Nodes_ReplacedOneByOne_LoseNothing() => Run(async (cluster, _, _) =>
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
    public void Add_WithTheSetupOfProduction_IgnoresItsNetworkSettings() => Run(async (cluster, _, _) =>
    {
        VirtualNode web = await cluster.AddClientAsync(pinyon =>
            pinyon.Configure(options => (options.Servers, options.PeerSecretFile) = ("pinyon:7946", "missing")));

        (await GetAsync(web)).ShouldBe("one");
        web.Node.Members.Length.ShouldBe(3);
    });

    [Fact]
    public void InRealTime_WorkOnOtherThreads_IsAwaitedWhileTimersGoOn() => Run((cluster, owner, _) =>
        cluster.InRealTimeAsync(() => Task.Run(async () =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(30));
            (await GetAsync(owner)).ShouldBe("one");
        })));

    [Fact]
    public void Run_TestThatContinuesFromAnotherThread_FailsWithAdvice() =>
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
    public void Run_TestThatHangs_FailsAndDisposesTheServices()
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
    public void Run_TestThatThrows_RethrowsIt() =>
        Should.Throw<FormatException>(() => Run((_, _, _) => throw new FormatException()));

    private static void Run(Func<VirtualCluster, VirtualNode, VirtualNode, Task> test) =>
        VirtualCluster.Run(3, _ => { }, async cluster =>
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
