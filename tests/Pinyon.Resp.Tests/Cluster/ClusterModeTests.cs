using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Cluster;

/// <summary>Tests the cluster-mode port. The node with the index n advertises the port 7000 + n.</summary>
public sealed class ClusterModeTests
{
    private const int FirstPort = 7000;
    private const int SlotCount = 16_384;

    [Theory]
    [InlineData("CLUSTER SLOTS")]
    [InlineData("CLUSTER NODES")]
    [InlineData("CLUSTER KEYSLOT k")]
    [InlineData("READONLY")]
    public void The_standalone_port_replies_that_cluster_support_is_disabled(string command) => Run(async cluster =>
        (await cluster.Connect().CallAsync(command)).ShouldBe("-ERR This instance has cluster support disabled"));

    [Fact]
    [Trait("Tier", "integration")]
    public void CLUSTER_KEYSLOT_matches_Redis_for_keys_and_hash_tags() => Run(async cluster =>
    {
        TestClient client = cluster.Connect(isClusterMode: true);

        (await client.CallAsync("CLUSTER KEYSLOT foo")).ShouldBe(":12182");
        (await client.CallAsync("CLUSTER KEYSLOT a{foo}b")).ShouldBe(":12182");
        (await client.CallAsync("MSET foo 1 bar 2")).ShouldStartWith("-CROSSSLOT");
    });

    [Fact]
    public void The_slot_owner_executes_a_command_and_other_nodes_reply_MOVED() => Run(async cluster =>
    {
        TestClient[] clients = ConnectToAll(cluster);
        int[] owners = await ReadOwnersAsync(clients[0]);
        foreach (TestClient client in clients) (await ReadOwnersAsync(client)).ShouldBe(owners);

        for (int node = 0; node < clients.Length; node++)
        {
            string key = cluster.KeyOwnedBy(node);
            long slot = (await clients[0].RequestAsync("CLUSTER", "KEYSLOT", key)).Integer;
            owners[slot].ShouldBe(node);
            (await clients[node].CallAsync($"MSET {key} 1 {{{key}}}b 2")).ShouldBe("OK");
            (await clients[(node + 1) % 3].CallAsync("GET", key))
                .ShouldBe($"-MOVED {slot} cache{node}:{FirstPort + node}");
            (await cluster.Connect((node + 1) % 3).CallAsync("GET", key)).ShouldBe("1");
        }
    });

    [Fact]
    public void CLUSTER_NODES_and_SHARDS_and_INFO_agree_with_CLUSTER_SLOTS() => Run(async cluster =>
    {
        TestClient client = cluster.Connect(node: 1, isClusterMode: true);
        RespReply slots = await client.RequestAsync("CLUSTER SLOTS");
        RespReply[] own = [.. slots.Items.Where(range => range.Items[2].Items[1].Integer == FirstPort + 1)];
        string id = await client.CallAsync("CLUSTER MYID");

        id.ShouldMatch("^[0-9a-f]{40}$");
        own.ShouldAllBe(range => range.Items[2].Items[2].Text == id);
        IEnumerable<string> ranges = own.Select(range => string.Join('-', GetBounds(range).Distinct()));
        (await client.CallAsync("CLUSTER NODES")).Split('\n')
            .ShouldContain($"{id} cache1:7001@0 myself,master - 0 0 1 connected {string.Join(' ', ranges)}");
        RespReply shard = (await client.RequestAsync("CLUSTER SHARDS")).Items.Single(each => each.Raw.Contains(id));
        shard.Items[1].Items.Select(bound => bound.Integer).ShouldBe(own.SelectMany(GetBounds));
        (await client.CallAsync("CLUSTER INFO")).ShouldContain("cluster_known_nodes:3\r\ncluster_size:3\r\n");
        (await client.CallAsync("INFO cluster")).ShouldContain("cluster_enabled:1");

        static long[] GetBounds(RespReply range) => [range.Items[0].Integer, range.Items[1].Integer];
    });

    [Fact]
    public void Other_members_serve_the_slots_of_a_member_without_a_cluster_port() =>
        Run(portCount: 2, test: async cluster =>
        {
            TestClient client = cluster.Connect(isClusterMode: true);
            string key = cluster.KeyOwnedBy(2);

            (await ReadOwnersAsync(client)).Distinct().ShouldBe([0, 1], ignoreOrder: true);
            (await client.PipelineAsync($"SET {key} v", $"GET {key}")).ShouldBe(["OK", "v"]);
        });

    [Fact]
    public void CLUSTER_SLOTS_lists_a_new_member_only_once_its_port_is_open() => Run(async cluster =>
    {
        TestClient client = cluster.Connect(isClusterMode: true);
        await cluster.AddAsync();
        Advertise(cluster, node: 3, isOpen: false);
        (await ReadOwnersAsync(client)).ShouldNotContain(3);

        Advertise(cluster, node: 3, isOpen: true);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));

        (await ReadOwnersAsync(client)).ShouldContain(3);
    });

    [Fact]
    public void CLUSTER_SLOTS_replies_promptly_and_omits_a_frozen_member() => Run(async cluster =>
    {
        TestClient client = cluster.Connect(isClusterMode: true);
        string key = cluster.KeyOwnedBy(2);
        (await ReadOwnersAsync(client)).ShouldContain(2);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));
        VirtualNode owner = cluster.Virtual.GetOwner(key);
        cluster.Virtual.Freeze(owner);
        long start = cluster.Virtual.Time.GetTimestamp();

        int[] owners = await ReadOwnersAsync(client);

        cluster.Virtual.Time.GetElapsedTime(start).ShouldBeLessThan(TimeSpan.FromSeconds(2));
        owners.Distinct().ShouldBe([0, 1], ignoreOrder: true);
        (await client.CallAsync("GET", key)).ShouldBe("(nil)");
    });

    [Theory]
    [InlineData(3)]
    [InlineData(2)]
    public void KEYS_and_DBSIZE_across_all_nodes_count_every_key_once(int portCount) => Run(portCount, async cluster =>
    {
        string[] written = [.. Enumerable.Range(0, 30).Select(number => $"key{number}")];
        await cluster.Connect().PipelineAsync([.. written.Select(key => $"SET {key} v")]);
        List<string> listed = [];
        long size = 0;

        foreach (TestClient client in ConnectToAll(cluster).Take(portCount))
        {
            listed.AddRange((await client.RequestAsync("KEYS *")).Items.Select(key => key.Text));
            size += (await client.RequestAsync("DBSIZE")).Integer;
        }

        listed.ShouldBe(written, ignoreOrder: true);
        size.ShouldBe(written.Length);
    });

    private static void Run(Func<RespCluster, Task> test) => Run(portCount: 3, test);

    private static void Run(int portCount, Func<RespCluster, Task> test) => RespCluster.Run(
        nodes: 3,
        cluster =>
        {
            for (int node = 0; node < portCount; node++) Advertise(cluster, node, isOpen: true);
            return test(cluster);
        },
        node => node.Configure(options => options.AddGroup("default", group => group.UseHashTags = true)));

    private static void Advertise(RespCluster cluster, int node, bool isOpen) => cluster.Servers[node].Node
        .Api.RedisCluster
        .Advertise(new HostPort($"cache{node}", FirstPort + node), isOpen);

    private static TestClient[] ConnectToAll(RespCluster cluster) =>
        [.. Enumerable.Range(0, cluster.Servers.Count).Select(node => cluster.Connect(node, isClusterMode: true))];

    /// <summary>Returns the index of the node for each slot, and checks that every slot has exactly one.</summary>
    private static async Task<int[]> ReadOwnersAsync(TestClient client)
    {
        List<int> owners = [];
        foreach (RespReply range in (await client.RequestAsync("CLUSTER SLOTS")).Items)
        {
            range.Items[0].Integer.ShouldBe(owners.Count);
            int node = (int)range.Items[2].Items[1].Integer - FirstPort;
            owners.AddRange(Enumerable.Repeat(node, (int)range.Items[1].Integer + 1 - owners.Count));
        }

        owners.Count.ShouldBe(SlotCount);
        return [.. owners];
    }
}
