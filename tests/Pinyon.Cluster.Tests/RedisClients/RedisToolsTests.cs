using Pinyon.Cluster.Tests.Monitoring;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.RedisClients;

/// <summary>Runs redis-cli, redis-benchmark and redis_exporter against server processes.</summary>
[Collection(nameof(SharedClusters))]
[Trait("Program", "native")]
public sealed class RedisToolsTests(SharedClusters clusters)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Deployment.ThreeNodes)]
    [InlineData(Deployment.SecureNode)]
    public async Task Keys_piped_through_redis_cli_are_found_through_another_node(Deployment deployment)
    {
        RedisCluster cluster = clusters[deployment];
        string[] other = [.. cluster.GetArguments(cluster.LastNode), "--no-auth-warning"];
        await CliAsync([.. other, "FLUSHDB"]);
        const string Pipe = """seq 1000 | sed 's/.*/SET key:& &/' | redis-cli "$@" --pipe""";

        string piped = await Tool.RunAsync("bash", ["-c", Pipe, "bash", .. cluster.GetArguments(0)]);

        piped.ShouldContain("errors: 0, replies: 1000");
        (await CliAsync([.. other, "-3", "MGET", "key:1", "key:1000"])).ShouldBe("1\n1000");
        (await CliAsync([.. other, "--scan"])).Split('\n')
            .ShouldBe(Enumerable.Range(1, 1000).Select(i => $"key:{i}"), ignoreOrder: true);
        (await CliAsync([.. other, "--bigkeys"])).ShouldContain("1000 strings with 2893 bytes");
    }

    [Fact]
    public async Task The_redis_cli_cluster_check_finds_three_nodes_covering_all_slots()
    {
        int port = clusters.ThreeNodes.GetPort(0, clusterMode: true);

        string report = await CliAsync("--cluster", "check", $"127.0.0.1:{port}");

        report.ShouldContain("in 3 masters");
        report.ShouldContain("All nodes agree about slots configuration");
        report.ShouldContain("All 16384 slots covered");
    }

    [Theory]
    [InlineData(Deployment.ThreeNodes, false)]
    [InlineData(Deployment.ThreeNodes, true)]
    [InlineData(Deployment.SecureNode, false)]
    public async Task The_redis_benchmark_tool_reports_no_error_for_strings_or_hashes_or_sets(
        Deployment deployment, bool clusterMode)
    {
        string[] address = clusters[deployment].GetArguments(0, clusterMode);
        string[] mode = clusterMode ? ["--cluster"] : [];
        const string Tests = "ping,set,get,incr,mset,hset,sadd,spop";
        string[] load = ["-t", Tests, "-n", "960", "-c", "6", "-P", "16", "-r", "1000"];

        // The program exits with an error code after any error reply, except for redirects.
        string report = await Tool.RunAsync("redis-benchmark", [.. address, .. mode, .. load, "--csv"]);

        report.ShouldContain("\"MSET (10 keys)\"");
        report.ShouldNotContain("warning");
        report.ShouldNotContain("error");
    }

    [Theory]
    [InlineData(Deployment.ThreeNodes, false)]
    [InlineData(Deployment.ThreeNodes, true)]
    [InlineData(Deployment.SecureNode, false)]
    [Trait("Tier", "full")]
    public async Task The_Redis_exporter_scrapes_a_node_without_errors(Deployment deployment, bool clusterMode)
    {
        RedisCluster cluster = clusters[deployment];
        string program = Tier.RequireProgram("prometheus-redis-exporter");
        string address = $"127.0.0.1:{Ports.Next()}";
        string[] target = cluster.MonitoringToken is { } token
            ? ["-redis.addr", $"rediss://localhost:{cluster.GetPort(0)}", "-redis.password", token,
                "-tls-ca-cert-file", cluster.CertificateFile]
            : ["-redis.addr", cluster.GetUrl(0, clusterMode)];
        await using var exporter = RunningProcess.Start(program, [.. target, "-web.listen-address", address]);
        await exporter.LineAsync("Providing metrics", Cancellation);

        string metrics = await Tool.RunAsync("curl", "-s", "--retry", "5", "--retry-connrefused", $"{address}/metrics");

        string[] lines = metrics.Split('\n');
        lines.ShouldContain("redis_up 1", exporter.Output);
        lines.ShouldContain("redis_exporter_last_scrape_error{err=\"\"} 0");
        lines.ShouldContain("redis_memory_max_bytes 6.7108864e+07");
        lines.ShouldContain($"redis_cluster_enabled {(clusterMode ? 1 : 0)}");
        metrics.ShouldContain("redis_commands_total{cmd=\"config|get\"}");
        metrics.ShouldContain("redis_keyspace_hits_total");
        metrics.ShouldContain("redis_slowlog_length");
        exporter.Output.ShouldNotContain("level=error");
    }

    private static Task<string> CliAsync(params string[] arguments) => Tool.RunAsync("redis-cli", arguments);
}
