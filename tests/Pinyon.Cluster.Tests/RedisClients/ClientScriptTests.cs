using Pinyon.Cluster.Tests.Monitoring;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Runs the scripts in this folder, which test Redis clients for Python, JavaScript, PHP and Ruby.</summary>
[Collection(nameof(SharedClusters))]
[Trait("Tier", "full")]
public sealed class ClientScriptTests(SharedClusters clusters)
{
    internal static readonly string Scripts =
        Path.Combine(RunScript.Root, "tests", "Pinyon.Cluster.Tests", "RedisClients");

    /// <summary>The environment into which tests/setup.sh installs the clients for Python.</summary>
    private static readonly string Clients = Path.Combine(RunScript.Root, "artifacts", "test-tools", "redis-clients");

    private static readonly string Python = Path.Combine(Clients, "bin", "python");

    private static string Node
    {
        get
        {
            Tier.Require(Directory.Exists(Path.Combine(RunScript.Root, "node_modules")), "npm install has not run");
            return "node";
        }
    }

    [Theory]
    [InlineData(Deployment.ThreeNodes, "2")]
    [InlineData(Deployment.ThreeNodes, "3")]
    [InlineData(Deployment.SecureNode, "3")]
    public Task The_redis_py_test_script_passes_in_standalone_mode(Deployment deployment, string protocol) =>
        RunAsync(deployment, clusterMode: false, Python, "redis_py.py", protocol);

    [Theory]
    [InlineData("2")]
    [InlineData("3")]
    public Task The_redis_py_test_script_passes_in_cluster_mode(string protocol) =>
        RunAsync(Deployment.ThreeNodes, clusterMode: true, Python, "redis_py_cluster.py", protocol);

    [Theory]
    [InlineData(Deployment.ThreeNodes, "standalone")]
    [InlineData(Deployment.ThreeNodes, "cluster")]
    [InlineData(Deployment.SecureNode, "standalone")]
    public Task The_ioredis_test_script_passes_in_standalone_and_cluster_mode(Deployment deployment, string mode) =>
        RunAsync(deployment, clusterMode: mode is "cluster", Node, "ioredis.cjs", mode);

    [Theory]
    [InlineData(Deployment.ThreeNodes)]
    [InlineData(Deployment.SecureNode)]
    public Task The_test_script_for_the_Django_Redis_backend_passes(Deployment deployment) =>
        RunAsync(deployment, clusterMode: false, Python, "django_cache.py");

    [Theory]
    [InlineData(Deployment.ThreeNodes)]
    [InlineData(Deployment.SecureNode)]
    public Task The_test_script_for_the_Rails_Redis_store_passes(Deployment deployment) =>
        RunAsync(deployment, clusterMode: false, "/usr/bin/ruby", "rails_cache.rb");

    [Theory]
    [InlineData("django_redis_cache.py")]
    [InlineData("redis_py_lock.py")]
    public Task Python_libraries_that_use_Lua_pass_their_test_scripts(string script) =>
        RunAsync(Deployment.ThreeNodes, clusterMode: false, Python, script);

    [Theory]
    [InlineData("redlock.cjs")]
    [InlineData("rate_limiter.cjs")]
    [InlineData("connect_redis.cjs")]
    public Task NodeJS_libraries_pass_their_test_scripts_on_two_nodes(string script) =>
        RunAsync(Deployment.ThreeNodes, clusterMode: false, Node, script);

    [Fact]
    public Task The_Laravel_test_script_with_tags_and_locks_passes() =>
        RunAsync(Deployment.ThreeNodes, clusterMode: false, "php", "laravel_cache.php", "test");

    // The script that invalidates a tag with 6,000 entries exceeds the limits of a sharded database.
    [Fact]
    public async Task The_Symfony_test_script_passes_with_volatile_eviction_and_a_single_owner()
    {
        string[] flags = ["--eviction-scope", "volatile", "--replicas", "1", "--placement", "single-owner"];
        await using var cluster = new RedisCluster(3) { Flags = flags, HasHashTags = false };
        await cluster.StartNodeAsync(0);
        await Task.WhenAll(cluster.StartNodeAsync(1), cluster.StartNodeAsync(2));
        await cluster.SettleAsync(0, 1, 2);

        await Tool.RunAsync(
            "php", Path.Combine(Scripts, "symfony_cache.php"), "test", cluster.GetUrl(0), cluster.GetUrl(2));
    }

    /// <summary>Runs a script, which gets the URLs of two nodes after its other arguments, and must succeed.</summary>
    private async Task RunAsync(
        Deployment deployment, bool clusterMode, string interpreter, string script, params string[] arguments)
    {
        RedisCluster cluster = clusters[deployment];
        string[] trust = cluster.Token is null
            ? []
            : [$"SSL_CERT_FILE={cluster.CertificateFile}", $"NODE_EXTRA_CA_CERTS={cluster.CertificateFile}"];

        // With "timeout", a script that hangs fails with its output.
        await Tool.RunAsync("timeout",
        [
            "50", "env", .. trust,
            Tier.RequireProgram(interpreter), Path.Combine(Scripts, script), .. arguments,
            cluster.GetUrl(0, clusterMode), cluster.GetUrl(cluster.LastNode, clusterMode),
        ]);
    }
}
