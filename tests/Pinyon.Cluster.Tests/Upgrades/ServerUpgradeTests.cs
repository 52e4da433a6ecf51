using StackExchange.Redis;

namespace Pinyon.Cluster.Tests.Upgrades;

/// <summary>Mixes servers of the previous release and of the working tree.</summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
public sealed class ServerUpgradeTests : IClassFixture<PreviousRelease>, IAsyncDisposable
{
    private const int LargeSetSize = 1000;
    private const string Group = "/v1/groups/default";

    private static readonly ValueKind<Server>[] Kinds =
    [
        new("string", (node, key, version) => node.SendAsync("SET", key, version), ShouldBeNumberAsync),
        new("counter", (node, key, _) => node.SendAsync("INCR", key), ShouldBeNumberAsync),
        new(
            "script",
            (node, key, _) => node.SendAsync("EVAL", "return redis.call('INCR', KEYS[1])", 1, key),
            ShouldBeNumberAsync),
        new(
            "large-string",
            (node, key, version) => node.SendAsync("SET", key, GetLargeText(version)),
            async (node, key, version) => $"{await node.SendAsync("GET", key)}".ShouldBe(GetLargeText(version))),
        new(
            "transaction",
            (node, key, version) => node.SendAsync("MSET", $"{key}-a", version, $"{key}-b", version),
            async (node, key, version) =>
                ((int[])(await node.SendAsync("MGET", $"{key}-a", $"{key}-b"))!).ShouldBe([version, version])),
        new(
            "hash",
            (node, key, version) => node.SendAsync("HSET", key, $"field{version}", version),
            (node, key, version) => ShouldListVersionsAsync(node.SendAsync("HVALS", key), version)),
        new("expiring-field", WriteExpiringFieldAsync, CheckExpiringFieldAsync),
        new(
            "list",
            (node, key, version) => node.SendAsync("RPUSH", key, version),
            (node, key, version) => ShouldListVersionsAsync(node.SendAsync("LRANGE", key, 0, -1), version)),
        new(
            "set",
            (node, key, version) => node.SendAsync("SADD", key, version),
            (node, key, version) => ShouldListVersionsAsync(node.SendAsync("SMEMBERS", key), version)),
        new(
            "sorted-set",
            (node, key, version) => node.SendAsync("ZADD", key, version, version),
            (node, key, version) => ShouldListVersionsAsync(node.SendAsync("ZRANGE", key, 0, -1), version)),
        new(
            "large-sorted-set",
            (node, key, version) => node.SendAsync("ZADD", [key, .. GetScoredMembers(version)]),
            async (node, key, version) =>
                ((int)await node.SendAsync("ZCOUNT", key, version, version)).ShouldBe(LargeSetSize)),
        new("tagged", WriteTaggedAsync, CheckTaggedAsync),
    ];

    private readonly PreviousRelease _previous;
    private readonly LocalCluster _cluster = LocalCluster.WithFreePorts(3);
    private readonly Server[] _servers;

    public ServerUpgradeTests(PreviousRelease previous)
    {
        _previous = previous;
        _servers = [.. _cluster.Nodes.Select(node => new Server(_cluster, node))];
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public Task A_roll_to_the_working_tree_and_back_fails_no_request_and_loses_no_write() =>
        new RollingUpgrade<Server>(_servers, Kinds).RunAsync([_previous.Build, Build.WorkingTree, _previous.Build]);

    [Fact]
    public async Task A_roll_with_the_default_replica_and_its_rollback_report_no_differing_settings()
    {
        foreach (Server server in _servers) server.Groups = "default";

        await A_roll_to_the_working_tree_and_back_fails_no_request_and_loses_no_write();

        foreach (Server server in _servers) server.Log.ShouldNotContain("has different settings");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_replicas_on_one_build_replace_a_killed_node_of_the_other(bool killsPreviousRelease)
    {
        Build killed = killsPreviousRelease ? _previous.Build : Build.WorkingTree;
        Build surviving = killsPreviousRelease ? Build.WorkingTree : _previous.Build;
        await Task.WhenAll(_servers.Select((server, i) => server.StartAsync(i == 0 ? killed : surviving)));
        await Task.WhenAll(_servers.Select(server => server.SeesAsync(3)));
        await _cluster.SettledAsync();
        var upgrade = new RollingUpgrade<Server>(_servers, Kinds);
        await upgrade.AddColdKeysAsync();
        await _cluster.ReplicatedAsync();

        Signals.SendKill(_cluster.Nodes[0].Process.Id);

        await Task.WhenAll(_servers[1..].Select(server => server.SeesAsync(2)));
        await upgrade.CheckColdKeysAsync(_servers[1..]);
    }

    [Fact]
    public async Task A_rollback_with_slices_in_the_cache_serves_whole_files_or_errors_and_dumps_none()
    {
        await using FileOrigin origin = await FileOrigin.StartAsync();
        for (ushort i = 0; i < 9; i++) origin.Files[$"{i}"] = new VerifiedFile((17 << 20) + i, Version: i);
        foreach (Server server in _servers) server.Groups += $",files={origin.Address}/{{key}};ttl=1h;replicas=1";
        await Task.WhenAll(_servers.Select(server => server.StartAsync(Build.WorkingTree)));
        await Task.WhenAll(_servers.Select(server => server.SeesAsync(3)));
        await _cluster.SettledAsync();
        (await CountServedFilesAsync(origin)).ShouldBe(27);

        List<int> served = [];
        foreach (Build build in (Build[])[_previous.Build, Build.WorkingTree])
        {
            foreach (Server server in _servers)
            {
                await server.StopAsync();
                await server.StartAsync(build);
                await server.SeesAsync(3);
                await _cluster.SettledAsync();
                served.Add(await CountServedFilesAsync(origin));
            }
        }

        // A file needs the working tree at the asked node and at its key's owner.
        (served[2], served[5]).ShouldBe((0, 27));
        served[0].ShouldBeInRange(1, 18);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (Server server in _servers) server.Dispose();
        await _cluster.DisposeAsync();
    }

    private static string GetLargeText(int version) => string.Concat(Enumerable.Repeat($"{version,10}", 7000));

    private static IEnumerable<object> GetScoredMembers(int score) =>
        Enumerable.Range(0, LargeSetSize).SelectMany(member => (object[])[score, $"{member:d70}"]);

    private static async Task ShouldBeNumberAsync(Server node, string key, int version) =>
        ((int?)await node.SendAsync("GET", key)).ShouldBe(version);

    private static async Task ShouldListVersionsAsync(Task<RedisResult> items, int version) =>
        ((int[])(await items)!).Order().ShouldBe(Enumerable.Range(1, version));

    private static async Task WriteExpiringFieldAsync(Server node, string key, int version)
    {
        await node.SendAsync("HSET", key, "field", version);
        await node.SendAsync("HEXPIRE", key, 3600, "FIELDS", 1, "field");
    }

    private static async Task CheckExpiringFieldAsync(Server node, string key, int version)
    {
        ((int?)await node.SendAsync("HGET", key, "field")).ShouldBe(version);
        ((int)(await node.SendAsync("HTTL", key, "FIELDS", 1, "field"))[0]).ShouldBeInRange(1, 3600);
    }

    // An odd version is an entry with metadata, and an even version is the removal of its tag.
    private static async Task WriteTaggedAsync(Server node, string key, int version)
    {
        RestReply reply = int.IsOddInteger(version)
            ? await node.Rest.SendAsync($"PUT {Group}/keys/{key}?ttl=1h&tag={key}", $"{version}", "Content-Type: a/b")
            : await node.Rest.SendAsync($"POST {Group}/invalidate?tag={key}");
        reply.Status.ShouldBeInRange(200, 204, reply.Text);
    }

    private static async Task CheckTaggedAsync(Server node, string key, int version)
    {
        RestReply reply = await node.Rest.SendAsync($"GET {Group}/keys/{key}");
        reply.ShouldHaveStatus(int.IsOddInteger(version) ? 200 : 404);
        if (int.IsEvenInteger(version)) return;

        reply.Text.ShouldBe($"{version}");
        reply.Headers["Content-Type"].ShouldBe("a/b");
        int.Parse(reply.Headers["Pinyon-TTL-Ms"]).ShouldBeInRange(1, 3_600_000);
    }

    private async Task<int> CountServedFilesAsync(FileOrigin origin)
    {
        const string Files = "/v1/groups/files";
        int served = 0;
        foreach (Server server in _servers)
        {
            foreach ((string key, VerifiedFile file) in origin.Files)
            {
                RestReply reply = await server.Rest.SendAsync($"GET {Files}/keys/{key}");
                if (reply.Status != 200) reply.ShouldBeProblem(502, "load_failed");
                if (reply.Status == 200) reply.Body.AsSpan().SequenceEqual(file.ReadAll()).ShouldBeTrue($"{server}");
                served += reply.Status == 200 ? 1 : 0;
                (await server.Rest.SendAsync($"GET {Files}/keys/{key}?collections=true")).ShouldHaveStatus(404);
                (await server.Rest.SendAsync($"GET {Files}/explain/{key}")).ShouldHaveStatus(200);
            }

            for (string? cursor = ""; cursor is not null;)
            {
                string query = cursor is "" ? "" : $"&cursor={cursor}";
                RestReply page = await server.Rest.SendAsync($"GET {Files}/entries?collections=true{query}");
                page.ShouldHaveStatus(200).Json.GetProperty("entries").GetArrayLength().ShouldBe(0);
                cursor = page.Headers.GetValueOrDefault("Pinyon-Next-Cursor");
            }
        }

        return served;
    }

    /// <summary>A server with the settings of docs/operate/cluster.md, and its clients.</summary>
    private sealed class Server(LocalCluster cluster, ServerNode node) : IRolledNode, IDisposable
    {
        private readonly int _redisPort = Ports.Next();
        private ConnectionMultiplexer? _redis;
        private string _log = "";

        public string Groups { get; set; } = "default;replicas=1";

        /// <summary>The output of all runs of the server.</summary>
        public string Log => node.IsStarted ? _log + node.Process.Output : _log;

        public RestClient Rest { get; } = new(node.Http);

        public Task<RedisResult> SendAsync(string command, params object[] arguments) =>
            _redis!.GetDatabase().ExecuteAsync(command, arguments);

        public async Task StartAsync(Build build)
        {
            await node.DisposeAsync();
            node.Program = build.Server;
            node.Variables = [$"PINYON__PEER_SECRET={new string('7', 64)}"];
            await node.StartAsync(
                "--join", string.Join(',', cluster.Nodes.Select(seed => seed.Peer)), "--memory", "256MB",
                "--groups", Groups, "--resp", $"{_redisPort}");
            await node.Process.LineAsync("Redis clients at", Token);
            _redis = await ConnectionMultiplexer.ConnectAsync(
                $"127.0.0.1:{_redisPort},connectTimeout=20000,asyncTimeout=20000");
        }

        public Task SeesAsync(int members) => cluster.SeesAsync(node, members);

        public async Task StopAsync()
        {
            await _redis!.DisposeAsync();
            Signals.SendTerminate(node.Process.Id);
            (await node.Process.ExitAsync(Token)).ShouldBe(0, node.Process.Output);
            _log += $"{node.Process.Output}\n";
        }

        public override string ToString() => node.Name;

        public void Dispose()
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"== {this}\n{Log}");
            _redis?.Dispose();
            Rest.Dispose();
        }
    }
}
