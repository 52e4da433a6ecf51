using Pinyon.Resp.Commands;

namespace Pinyon.Resp.Tests.Commands;

public sealed class WaitCommandTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    public void WAIT_returns_the_replica_count_in_a_healthy_cluster(int replicas) => Run(replicas, cluster =>
        cluster.Connect().ExpectAsync($"""
            MSET a 1 b 2 c 3 => OK
            WAIT 5 0 => :{replicas}
            SELECT 1 => OK
            MULTI => OK
            INCR a => QUEUED
            WAIT 5 0 => QUEUED
            EXEC => [:1, :{replicas}]
            WAIT x 0 => -ERR value is not an integer or out of range
            WAIT 1 -1 => -ERR timeout is negative
            """));

    [Fact]
    public void A_write_confirmed_by_WAIT_survives_a_crash_of_the_owner() => Run(1, async cluster =>
    {
        string key = cluster.KeyOwnedBy(0);
        cluster.Virtual.Delay(cluster.Virtual.Nodes[0], TimeSpan.FromMilliseconds(20));
        TestClient client = cluster.Connect();
        await client.PipelineAsync([.. Enumerable.Range(0, 6_000).Select(i => $"SET {{{key}}}{i} 1")]);

        await client.ExpectAsync($"SET {key} 7 => OK\nWAIT 1 1 => :0\nWAIT 1 0 => :1");

        cluster.Virtual.Kill(cluster.Virtual.Nodes[0]);
        await cluster.Connect(1).ExpectAsync($"GET {key} => 7");
    });

    [Fact]
    public void WAIT_times_out_without_counting_a_frozen_replica() => Run(2, async cluster =>
    {
        TestClient client = cluster.Connect();
        cluster.Virtual.Freeze(cluster.Virtual.Nodes[2]);
        await client.CallAsync("SET", cluster.KeyOwnedBy(0), 1);

        client.Send("WAIT 2 0");

        (await client.IsSilentAsync(1.01 * WaitCommand.MaxTimeout)).ShouldBeFalse();
        (await client.ReadReplyAsync()).Integer.ShouldBeLessThan(2);
    });

    [Fact]
    public void After_an_owner_crashes_WAIT_confirms_only_later_writes() => Run(1, async cluster =>
    {
        string key = cluster.KeyOwnedBy(1);
        TestClient client = cluster.Connect();
        await client.CallAsync("SET", key, 1);

        cluster.Virtual.Kill(cluster.Virtual.Nodes[1]);
        await client.CallAsync("GET", key);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMinutes(1));

        await client.ExpectAsync($"WAIT 1 0 => :0\nWAIT 1 0 => :0\nSET {key} 2 => OK\nWAIT 1 0 => :1");
    });

    private static void Run(int replicas, Func<RespCluster, Task> test) =>
        RespCluster.Run(3, test, node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group =>
        {
            group.ReplicaCount = replicas;
            group.WaitForReplicas = false;
            group.UseHashTags = true;
        }));
}
