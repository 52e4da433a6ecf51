using Pinyon.TestKit;
using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>A Redis client in standalone mode uses one node while other nodes fail and join.</summary>
/// <remarks>The test runs alone, because a replica that is delayed by a second misses writes.</remarks>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
[Trait("Program", "native")]
public sealed class MembershipChangeTests(ITestOutputHelper output)
{
    [Theory(Timeout = 90_000)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Basic_commands_stay_correct_while_nodes_crash_and_restart_and_join(bool restartsAtOnce)
    {
        await using var cluster = new RedisCluster(4);
        await cluster.StartNodeAsync(0);
        await Task.WhenAll(cluster.StartNodeAsync(1), cluster.StartNodeAsync(2));
        await cluster.SettleAsync(0, 1, 2);
        await using ConnectionMultiplexer connection = await ConnectionMultiplexer.ConnectAsync(cluster.GetOptions(0));
        PlainLoad[] loads =
        [
            new(connection.GetDatabase(0), mayLoseWrites: true),
            new(connection.GetDatabase(RedisCluster.ReplicatedDatabase), mayLoseWrites: false),
        ];
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        Task[] runs = [.. loads.Select(load => Task.Run(() => load.RunAsync(stop.Token), CancellationToken.None))];
        await ShouldServeAsync("after the start", 0, 1, 2);

        await cluster.KillNodeAsync(1);
        if (!restartsAtOnce)
        {
            await ShouldServeAsync("after the killed node was removed", 0, 2);
        }

        await cluster.StartNodeAsync(1);
        await ShouldServeAsync("after a restart", 0, 1, 2);

        await cluster.StartNodeAsync(3);
        await ShouldServeAsync("after adding a node", 0, 1, 2, 3);

        await stop.CancelAsync();
        await Task.WhenAll(runs);

        async Task ShouldServeAsync(string phase, params int[] members)
        {
            await cluster.SettleAsync(members);
            int[] goals = [.. loads.Select(load => load.Pipelines + 50)];
            await Wait.UntilAsync(
                () => runs.Any(run => run.IsFaulted) || loads.Zip(goals).All(x => x.First.Pipelines >= x.Second));
            runs.Select(run => run.Exception).ShouldAllBe(error => error == null, phase);
            output.WriteLine($"{loads.Sum(load => load.Pipelines)} pipelines {phase}");
        }
    }
}
