using System.Text;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests which scripts a full script cache evicts.</summary>
public sealed class ScriptEvictionTests
{
    private const int CacheBytes = RespOptions.MinScriptBytes / 4;
    private const int GeneratedBytes = 40_000;

    /// <summary>The number of generated scripts that overfills the cache.</summary>
    private const int FloodCount = (CacheBytes / GeneratedBytes) + 5;

    private static readonly RespOptions Options = new() { BufferBytes = 8 << 20 };

    [Theory]
    [InlineData(GroupPlacement.Sharded)]
    [InlineData(GroupPlacement.SingleOwner)]
    public void Generated_EVALs_on_any_node_do_not_evict_a_loaded_script(GroupPlacement placement) => RespCluster.Run(
        2,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            string sha = await client.CallAsync("SCRIPT", "LOAD", "return 7");

            for (int i = 0; i < FloodCount; i++)
            {
                await cluster.Connect().CallAsync("EVAL", Generate(i), 1, cluster.KeyOwnedBy(1));
            }

            cluster.Servers.Select(GetCache).ShouldAllBe(cache => cache.FindBySource(ToBytes("return 7")) != null);
            (await client.PipelineAsync("MULTI", "SET a 1", $"EVALSHA {sha} 0", "EXEC"))[^1].ShouldBe("[OK, :7]");
        },
        node => node.AddGroup("default", group => group.Placement = placement),
        Options);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_flood_of_SCRIPT_LOAD_is_bounded_and_spares_a_script_in_constant_use(bool isLoaded) => RespCluster.Run(
        2,
        async cluster =>
        {
            TestClient client = cluster.Connect(0);
            TestClient flooder = cluster.Connect(1);
            await client.CallAsync(isLoaded ? ["SCRIPT", "LOAD", "return 7"] : ["EVAL", "return 7", 0]);

            for (int i = 0; i < FloodCount; i++)
            {
                await flooder.CallAsync("SCRIPT", "LOAD", Generate(i));
                await client.ExpectAsync($"EVALSHA {Script.ComputeSha("return 7"u8)} 0 => :7");
            }

            cluster.Servers.Select(GetCache).ShouldAllBe(cache => cache.Count <= (CacheBytes / GeneratedBytes) + 1);
        },
        options: Options);

    [Fact]
    public void Scripts_keep_their_eviction_order_when_their_node_leaves() => RespCluster.Run(
        2,
        async cluster =>
        {
            string sha = await cluster.Connect(0).CallAsync("SCRIPT", "LOAD", "return 7");
            await cluster.AddAsync();
            for (int i = 0; i < FloodCount; i++) await cluster.Connect(0).CallAsync("EVAL", Generate(i), 0);
            await cluster.Virtual.StopAsync(cluster.Virtual.Nodes[0]);

            ScriptCache cache = GetCache(cluster.Servers[2]);
            byte[] evaluated = ToBytes(Generate(FloodCount - 1));
            cache.FindBySource(evaluated).ShouldNotBeNull();
            for (int i = 1; i <= FloodCount; i++) await cluster.Connect(2).CallAsync("EVAL", Generate(-i), 0);

            cache.FindBySource(evaluated).ShouldBeNull();
            cache.FindBySource("return 7"u8).ShouldNotBeNull().Sha.ShouldBe(sha);
        },
        options: Options);

    [Fact]
    public void The_EVALs_of_other_tokens_do_not_evict_the_loaded_scripts_of_the_largest_token() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient[] clients = [cluster.Connect(), cluster.Connect(), cluster.Connect()];
            for (int i = 0; i < clients.Length; i++) await clients[i].ExpectAsync($"AUTH t{i} => OK");
            string oldest = await clients[0].CallAsync("SCRIPT", "LOAD", "return 7");
            for (int i = 1; i <= 24; i++) await clients[0].CallAsync("SCRIPT", "LOAD", Generate(-i));

            for (int i = 0; i < FloodCount; i++) await clients[1 + (i % 2)].CallAsync("EVAL", Generate(i), 0);

            await clients[0].ExpectAsync($"EVALSHA {oldest} 0 => :7");
        },
        options: new RespOptions
        {
            BufferBytes = Options.BufferBytes,
            Authenticator = Enumerable.Range(0, 3)
                .Aggregate(new TestTokens(), (tokens, i) => tokens.Add($"t{i}", RespPermissions.Read)),
        });

    private static string Generate(int number) => $"--{number}".PadRight(GeneratedBytes, 'x');

    private static byte[] ToBytes(string source) => Encoding.ASCII.GetBytes(source);

    private static ScriptCache GetCache(RespServer server) => server.Features.GetRequired<ScriptExchange>().Cache;
}
