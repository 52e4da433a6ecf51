using System.Net;
using System.Text.Json;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.Compatibility;

[Collection(typeof(OneCluster))]
[Trait("Program", "native")]
public sealed class SpringcacheTests(CompatibilityCluster nodes)
{
    [Fact]
    public Task The_original_springcache_commands_in_the_guide_work() =>
        new GuidePage("designs/springcache.md").TypeAsync();

    [Theory]
    [MemberData(nameof(CompatibilityCluster.OddKeys), MemberType = typeof(CompatibilityCluster))]
    public async Task A_value_set_by_form_or_query_is_readable_through_every_node(string text)
    {
        string escaped = WebUtility.UrlEncode(text), key = $"key=spring{escaped}";

        (await nodes.RequestAsync("POST /api/set?expire=1&value=lost", $"{key}&value={escaped}")).Text
            .ShouldBe("done\n");
        (await nodes.RequestAllAsync($"GET /api/get?{key}")).ShouldBe(HttpReply.Bytes($"value={text}\n"));
        (await nodes.RequestAsync($"POST /spring/api/set?{key}&expire=4320&hot=")).Text.ShouldBe("done\n");
        (await nodes.RequestAllAsync($"GET /spring/api/get?{key}")).ShouldBe(HttpReply.Bytes("value=\n"));
    }

    [Fact]
    public async Task A_large_value_is_read_back_in_full()
    {
        await nodes.RequestAsync("POST /api/set", $"value={new string('+', 300_000)}&key=spring-long&expire=1");

        (await nodes.RequestAllAsync("GET /api/get?key=spring-long")).Text
            .ShouldBe($"value={new string(' ', 300_000)}\n");
    }

    [Theory]
    [InlineData("true")]
    [InlineData("false")]
    public async Task The_expire_and_hot_fields_of_a_write_reach_the_owner(string hot)
    {
        await nodes.RequestAsync("POST /api/set", $"key=spring-{hot}&value=1&expire=5&hot={hot}");

        var entry =
            JsonElement.Parse((await nodes.RequestAsync($"GET /v1/groups/default/explain/spring-{hot}")).Text);
        entry.GetProperty("ttlMs").GetInt64().ShouldBeInRange(240_001, 300_000);
        entry.GetProperty("hot").GetRawText().ShouldBe(hot);
    }

    [Fact]
    public async Task Setting_an_already_expired_value_removes_the_old_value()
    {
        await nodes.SetAsync("spring-over", "old");

        (await nodes.RequestAsync("POST /api/set", "key=spring-over&value=new&expire=0")).Text.ShouldBe("done\n");

        (await nodes.RequestAllAsync("GET /api/get?key=spring-over")).Status.ShouldBe(404);
    }

    [Theory]
    [InlineData("", "请正确设置超时时间\"expire\"，单位：分钟")]
    [InlineData("expire=1.5", "请正确设置超时时间\"expire\"，单位：分钟")]
    [InlineData("expire=1%00", "请正确设置超时时间\"expire\"，单位：分钟")]
    [InlineData("expire=-1", "过期时间设置有误，单位是分钟，最长过期时间不超过4320分钟（3天）")]
    [InlineData("expire=4321", "过期时间设置有误，单位是分钟，最长过期时间不超过4320分钟（3天）")]
    [InlineData("expire=1&hot=yes", "Invaild Param \"hot\" ")]
    [InlineData("expire=1&key", "key is required")]
    [InlineData("expire=1&value=100%", "The field value has a % without two hexadecimal digits; % itself is %25.")]
    public async Task A_write_with_an_invalid_field_is_rejected_and_not_stored(string form, string reason)
    {
        (await nodes.RequestAsync("POST /api/set?key=spring-bad", form)).ShouldBe(new HttpReply(400, $"{reason}\n"));
        (await nodes.RequestAsync("GET /api/get?key=spring-bad")).Status.ShouldBe(404);
    }

    [Fact]
    public async Task A_form_with_too_many_fields_is_rejected()
    {
        (await nodes.RequestAsync("POST /api/set", $"key=spring-many{new string('&', 999)}expire=1")).Status
            .ShouldBe(200);
        (await nodes.RequestAsync("POST /api/set", $"key=spring-many{new string('&', 1000)}expire=1")).Status
            .ShouldBe(413);
    }

    [Theory]
    [InlineData("peer=node2", 200, "set peer node2 successful")]
    [InlineData("peer=", 400, "peer is not allow empty!")]
    [InlineData("peer=node", 404, "No member of this cluster has that name.")]
    public async Task The_response_to_setpeer_depends_on_the_peer_name(string form, int status, string text) =>
        (await nodes.RequestAllAsync("POST /setpeer", form)).ShouldBe(new HttpReply(status, $"{text}\n"));

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_original_flags_form_a_cluster_across_hosts_and_log_a_warning()
    {
        Tier.RequireProgram("etcd");
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        using var network = HostNetwork.Create(2);
        (Host one, Host two) = (network.Hosts[0], network.Hosts[1]);
        string etcd = $"{one.Address}:2379";
        await using RunningProcess directory = Run(
            one, "unshare", "--mount", "sh", "-c", "mount -t tmpfs none /mnt && exec etcd --data-dir /mnt/etcd "
                + $"--listen-client-urls http://{etcd} --advertise-client-urls http://{etcd}");
        await using RunningProcess first = Node(one);
        await first.LineAsync("to register: svc2.", cancellation);
        await using RunningProcess second = Node(two);
        await first.LineAsync("other servers are registered", cancellation);
        await second.LineAsync("other servers are registered", cancellation);

        await using RunningProcess client = Run(
            one, "curl", "-s", "--noproxy", "*", "-X", "POST",
            $"http://{two.Address}:9999/api/set?key=k[1-9]&value=7&expire=1",
            "--next", "-s", "--noproxy", "*", "http://localhost:9999/api/get?key=k[1-9]");
        await client.ExitAsync(cancellation);

        client.Output.Split('\n').Count(line => line == "value=7").ShouldBe(9, client.Output);
        first.Output.ShouldMatch("warn: .*0.0.0.0:8888");

        RunningProcess Node(Host host) => Run(host, [
            "env", $"IP_ADDRESS={host.Address}", .. ServerNode.Command,
            "--name", $"svc{host.Number}", "--peer", "svc1,svc2", "--etcd", etcd, "--port", "8888",
        ]);
        static RunningProcess Run(Host host, params string[] words) =>
            RunningProcess.Start(host.Prefix[0], [.. host.Prefix.Skip(1), .. words]);
    }
}
