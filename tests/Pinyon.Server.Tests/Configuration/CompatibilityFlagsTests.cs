using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration;

public sealed class CompatibilityFlagsTests : IDisposable
{
    private readonly TestMachine _scene = new();

    public void Dispose() => _scene.Dispose();

    [Theory]
    [InlineData("-regport 0", "LRUcache", "midpoint-lru",
        "--name 127.0.0.1-8080 --http 127.0.0.1:8080 --peer-listen 127.0.0.1:7980 --root-api documents "
        + "--peer-transport grpc")]
    [InlineData("-ip=10.0.0.7 -port=8002 --regport=8001 --name a", "LRUcache", "midpoint-lru",
        "--http 10.0.0.7:8002 --peer-listen 10.0.0.7:7902 --insecure-peers --root-api documents --join 10.0.0.7:7901 "
        + "--peer-transport grpc")]
    [InlineData("-ip ::1 --root-api sdcs", "LRUcache", "midpoint-lru",
        "--name __1-8080 --http [::1]:8080 --peer-listen [::1]:7980 --peer-transport grpc")]
    [InlineData("-api -port=8003 --name a", "GeeCache", "lru",
        "--http 127.0.0.1:8003 --peer-listen 127.0.0.1:7903 --root-api documents --demo --api-port 9999 "
        + "--join 127.0.0.1:7901,127.0.0.1:7902,127.0.0.1:7903")]
    [InlineData("--address localhost --port 8001", "the Python cache", "lru",
        "--name 127.0.0.1-8001 --http 127.0.0.1:8001 --peer-listen 127.0.0.1:7901 --demo")]
    [InlineData("-name svc1 -peer svc1,svc2", "springcache", "lru",
        "--http 0.0.0.0:9999 --peer-listen 0.0.0.0:8888 --advertise 10.0.0.7:8888 --insecure-peers "
        + "--etcd 127.0.0.1:2379 --demo --groups 'scores;share=9;ttl=30s' --peer-transport grpc")]
    public void The_flags_of_other_caches_are_translated_to_Pinyon_settings(
        string flags, string cache, string eviction, string settings) =>
        _scene.WithVariable("IP_ADDRESS", "10.0.0.7").OptionsOf(flags.Split(' ')).Translation
            .ShouldBe($"The flags of {cache} stand for: --memory 256MB --eviction {eviction} {settings}");

    [Theory]
    [InlineData("-port=9000 --midpoint-old-time 2s", "MidpointLru")]
    [InlineData("-port=8001", "Lru Lru")]
    [InlineData("--name a --peer a", "Lru Lru")]
    [InlineData("-port=9000 --eviction w-tinylfu", "WTinyLfu")]
    [InlineData("--address 127.0.0.1 --groups a;eviction=w-tinylfu", "Lru WTinyLfu Lru")]
    public void Groups_use_the_other_caches_eviction_policy_unless_one_is_set(string flags, string policies) =>
        _scene.WithVariable("IP_ADDRESS", "127.0.0.1").OptionsOf(flags.Split(' ')).Node.Groups
            .Select(group => $"{group.Eviction}").ShouldBe(policies.Split(' '));

    [Fact]
    public void No_hint_leads_to_a_flag_of_another_cache()
    {
        foreach (Setting setting in Settings.ImitatedFlags)
        {
            using TestMachine machine = new TestMachine().WithVariable($"{setting.Variable}X", "1");

            string[] errors = machine.ErrorsOf($"{setting.Flag}x", "1");

            errors.Length.ShouldBe(2);
            errors.SelectMany(error => error.Split(' ', '(', ')', '?'))
                .Intersect(Settings.ImitatedFlags.Select(row => row.Flag)).ShouldBeEmpty();
        }
    }

    [Theory]
    [InlineData("--name a --etcd localhost:2379", 8080)]
    [InlineData("--port 8080", 8080)]
    [InlineData("--port=8002", 8002)]
    [InlineData("--port 80", 80)]
    [InlineData("--port 8888 --etcd localhost:2379", 8888)]
    public void Without_a_flag_that_only_another_cache_has_the_node_keeps_its_own_defaults(string flags, int port)
    {
        ServerOptions options = _scene.WithVariable("IP_ADDRESS", "10.0.0.7").OptionsOf(flags.Split(' '));

        options.Translation.ShouldBeNull();
        $"{options.Http} {options.Peer}".ShouldBe($"127.0.0.1:{port} 127.0.0.1:7946");
        options.CompatibilityApis.Root.ShouldBe(RootApi.Sdcs);
        options.Node.Groups.ShouldHaveSingleItem().Eviction.ShouldBe(EvictionPolicyKind.WTinyLfu);
        options.Node.MemoryBytes.ShouldBe(_scene.OptionsOf().Node.MemoryBytes);
    }

    [Theory]
    [InlineData("-port 8080", "LRUcache")]
    [InlineData("-port=8002", "GeeCache")]
    [InlineData("--port 8002 --ip 127.0.0.1", "LRUcache")]
    [InlineData("--port 9000 --api", "GeeCache")]
    public void One_hyphen_or_a_flag_of_another_cache_selects_that_cache(string flags, string cache) =>
        _scene.OptionsOf(flags.Split(' ')).Translation.ShouldStartWith($"The flags of {cache} ");

    [Fact]
    public void A_peer_flag_without_a_value_produces_one_sentence() =>
        _scene.WithVariable("IP_ADDRESS", "10.0.0.7").ErrorsOf("--name", "a", "--peer")
            .ShouldBe(["--peer needs a value: --peer NAME,..."]);

    [Fact]
    public void A_port_beside_the_http_flag_causes_a_warning() =>
        _scene.OptionsOf("--port", "9000", "--http", "9001").Warnings.ShouldHaveSingleItem()
            .ShouldBe("--port has no effect, because --http is set.");

    [Fact]
    public void The_flags_of_other_caches_imply_256_MB_unless_that_is_more_than_the_default()
    {
        using var small = new TestMachine { MemoryLimit = 256 << 20 };

        _scene.OptionsOf("-port=9000").Node.MemoryBytes.ShouldBe(256 << 20);
        _scene.OptionsOf("-port=9000", "--memory", "1GB").Node.MemoryBytes.ShouldBe(1 << 30);
        small.OptionsOf("-port=9000").Node.MemoryBytes.ShouldBe(small.OptionsOf().Node.MemoryBytes);
    }

    [Theory]
    [InlineData("--peer svc1", "--name is required with springcache's flags;")]
    [InlineData("-name svc1 -etcd a:1 -port 8888", "--peer is required with springcache's flags;")]
    [InlineData("--name svc1 --peer svc10,svc2", "--peer must include this node's name, svc1.")]
    [InlineData("--name svc1 --peer svc1 -regport=9000", "--regport is not a flag of springcache;")]
    [InlineData("-port=80", "--port must be above 100 with the flags of LRUcache,")]
    [InlineData("-regport=80", "--regport must be 0 or above 100, not 80.")]
    [InlineData("-ip=pine", "--ip takes an IP address such as 127.0.0.1, not 'pine'.")]
    [InlineData("-ip=10.0.0.7 --insecure-peers off", "--peer-listen (from the flags of LRUcache) is 10.0.0.7:7980, ")]
    [InlineData("-ip=10.0.0.7 --peer-listen 10.0.0.7:1", "--peer-listen is 10.0.0.7:1, where non-members")]
    [InlineData("--replicas 4", "--replicas takes a number from 0 to 3")]
    [InlineData("--api-port 8080", "--http (default) and --api-port both use port 8080;")]
    [InlineData("--api-group users", "--api-group is 'users', but the groups are default.")]
    [InlineData("--basepath /", "--basepath takes a path of letters")]
    public void Unusable_compatibility_flags_produce_a_single_error(string flags, string fault) =>
        _scene.WithVariable("IP_ADDRESS", "10.0.0.7").ErrorsOf(flags.Split(' ')).ShouldHaveSingleItem()
            .ShouldStartWith(fault);

    [Theory]
    [InlineData("--replicas 1 --demo --groups a,b;replicas=0", "default=1 a=1 b=0 scores=1")]
    [InlineData("--demo --groups a,b;eviction-scope=none,c=file:.", "default=1 a=1 b=0 c=0 scores=0")]
    [InlineData("--eviction-scope volatile", "default=0")]
    [InlineData("--replicas 0", "default=0")]
    [InlineData("-port 8080", "default=0")]
    [InlineData("-port 8001", "default=0 scores=0")]
    [InlineData("-port 8001 --replicas 1", "default=1 scores=1")]
    [InlineData("--replicas 1 --address 127.0.0.1", "default=0 scores=0")]
    [InlineData("--replicas 50 --address 127.0.0.1", "default=0 scores=0")]
    public void The_replicas_flag_sets_the_group_default_except_among_Python_cache_flags(
        string flags, string expected) =>
        _scene.OptionsOf(flags.Split(' ')).Node.Groups.Select(group => $"{group.Name}={group.ReplicaCount}")
            .ShouldBe(expected.Split(' '));

    [Fact]
    public void Using_a_Redis_port_number_without_the_resp_flag_causes_a_warning()
    {
        _scene.OptionsOf("--port", "6379").Warnings.ShouldHaveSingleItem().ShouldContain("use --resp 6379");
        _scene.OptionsOf("--port", "6380", "--resp", "6379").Warnings.ShouldBeEmpty();
        _scene.OptionsOf("--port", "9001").Warnings.ShouldBeEmpty();
    }

    [Fact]
    public void SpringCache_flags_require_the_IP_ADDRESS_environment_variable() =>
        _scene.ErrorsOf("--name", "a", "--peer", "a").ShouldHaveSingleItem()
            .ShouldStartWith("The environment variable IP_ADDRESS must be set to the address");

    [Fact]
    public void A_flag_alias_overrides_the_environment_but_not_the_native_flag()
    {
        _scene.WithVariable("PINYON__HTTP", "1000").WithVariable("PINYON__NAME", "jay");

        ServerOptions options = _scene.OptionsOf("-port=9000");

        (options.Http.Port, options.Node.Name).ShouldBe((9000, "jay"));
        _scene.OptionsOf("-regport=0").Http.Port.ShouldBe(1000);
        _scene.OptionsOf("-port=9000", "--http", "2000").Http.Port.ShouldBe(2000);
    }

    [Fact]
    public void A_public_address_with_a_peer_secret_does_not_allow_insecure_peers() =>
        _scene.WithFile("secret", new string('a', 64)).OptionsOf("-ip=10.0.0.7", "--peer-secret-file", "secret")
            .Node.InsecurePeers.ShouldBeFalse();

    [Theory]
    [InlineData("--tokens", "tokens")]
    [InlineData("--http", "127.0.0.1:8080")]
    public void A_public_address_needs_a_peer_secret_when_client_access_is_restricted(string flag, string value) =>
        _scene.WithFile("tokens", _scene.Read("--new-token", "a:read").Text!).ErrorsOf("-ip=10.0.0.7", flag, value)
            .ShouldHaveSingleItem().ShouldContain("give all members --peer-secret-file");

    [Fact]
    public void The_SpringCache_default_port_overrides_the_port_from_the_environment() =>
        _scene.WithVariable("IP_ADDRESS", "10.0.0.7").WithVariable("PINYON__HTTP", "0.0.0.0:8000")
            .OptionsOf("--name", "a", "--peer", "a").Http.Port.ShouldBe(9999);

    [Fact]
    public void A_node_with_a_wildcard_address_is_named_after_its_machine() =>
        _scene.OptionsOf("--address", "0.0.0.0").Node.Name.ShouldBe("host7-8080");

    [Fact]
    public void A_numeric_peer_flag_that_equals_the_node_name_is_not_read_as_a_port() =>
        _scene.WithVariable("IP_ADDRESS", "::1").OptionsOf("--name", "1", "--peer", "1").Peer!.Value.Port
            .ShouldBe(8888);
}
