using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

public sealed class RunScriptTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_script_detects_readiness_without_information_level_logs()
    {
        await using RunScript script = await RunScript.StartAsync("./run.sh 2");

        await script.ReadyAsync();

        using var client = new HttpClient();
        string score = await client.GetStringAsync(new Uri("http://127.0.0.1:9528/_geecache/scores/Tom"), Cancellation);
        score.ShouldBe("630");
        client.DefaultRequestHeaders.Accept.ParseAdd("text/html");
        (await client.GetStringAsync(new Uri("http://127.0.0.1:9528/"), Cancellation)).ShouldContain("main.js");
        script.Process.Output.ShouldNotContain("is ready:");
        script.Process.Output.ShouldContain("redis-cli -p 9727 get pine");
        Ports.IsFree(9728).ShouldBeFalse("every node has a Redis port");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_script_shows_warnings_by_default()
    {
        await using RunScript script = await RunScript.StartAsync("./run.sh 1 --address 127.0.0.1 --replicas 10");

        await script.ReadyAsync();

        await script.Process.LineAsync(" warn: Check this node's configuration: --replicas", Cancellation);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_script_detects_readiness_with_HTTPS_and_tokens_enabled()
    {
        using var authority = new TestAuthority();
        using X509Certificate2 certificate = authority.Issue("localhost");
        using ECDsa key = certificate.GetECDsaPrivateKey()!;
        DirectoryInfo directory = Directory.CreateTempSubdirectory("pinyon-run-");
        string file = Path.Combine(directory.FullName, "node");
        await File.WriteAllTextAsync($"{file}.pem", certificate.ExportCertificatePem(), Cancellation);
        await File.WriteAllTextAsync($"{file}.key", key.ExportPkcs8PrivateKeyPem(), Cancellation);
        await File.WriteAllTextAsync($"{file}.tokens", "", Cancellation);
        try
        {
            await using RunScript script = await RunScript.StartAsync(
                $"./run.sh 2 --http-cert {file}.pem --http-key {file}.key --tokens {file}.tokens");

            await script.ReadyAsync();

            script.Process.Output.ShouldContain("curl https://127.0.0.1:9528/v1/groups/default/keys/pine");
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_output_of_the_script_fits_in_80_columns()
    {
        await using RunScript script = await RunScript.StartAsync("./run.sh --log-level information");

        await script.ReadyAsync();
        Signals.SendTerminate(script.Process.Id);
        await script.Process.ExitAsync(Cancellation);

        string[] lines = script.Process.Output.Split('\n');
        lines.Count(line => line.Contains("is ready: ")).ShouldBe(3);
        lines.ShouldAllBe(line => line.Length <= 80);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_script_continues_when_a_node_exits_and_says_how_to_restart_it()
    {
        await using RunScript script = await RunScript.StartAsync(
            "./run.sh 2 --allow-leave --groups 'a;ttl=1m' --log-level information");
        await script.ReadyAsync();
        using var client = new HttpClient();

        await client.PostAsync(new Uri("http://127.0.0.1:9527/leavez"), content: null, Cancellation);
        string command = await script.Process.LineAsync(" --name=node1 ", Cancellation);

        command.ShouldContain("--replicas=1");
        await using var again = RunningProcess.Start("env", ["--chdir", RunScript.Root, "bash", "-c", command]);
        await again.LineAsync("node1 is ready", Cancellation);
        foreach (int port in new[] { 9527, 9528 })
        {
            string health = await client.GetStringAsync(new Uri($"http://127.0.0.1:{port}/healthz"), Cancellation);
            health.ShouldContain("\"members\":2", customMessage: again.Output);
        }
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_script_uses_a_given_member_list()
    {
        await using RunScript script = await RunScript.StartAsync(
            "./run.sh 2 --static node1=127.0.0.1:7946,node2=127.0.0.1:7947");

        await script.ReadyAsync();
    }

    [Fact]
    public async Task The_script_reports_an_invalid_flag_only_once()
    {
        await using RunScript script = await RunScript.StartAsync("./run.sh 3 --wings 2");

        (await script.Process.ExitAsync(Cancellation)).ShouldBe(2);

        script.Process.Output.Split('\n').Count(line => line.Contains("--wings")).ShouldBe(1, script.Process.Output);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_script_gives_the_nodes_consecutive_Redis_ports()
    {
        await using RunScript script = await RunScript.StartAsync(
            "./run.sh 2 --resp 9737 --groups 'default;hash-tags=on' --resp-cluster=9747 --log-level information");

        await script.ReadyAsync();

        script.Process.Output.ShouldContain("redis-cli -p 9737 get pine");
        await script.Process.LineAsync("Redis clients at 127.0.0.1:9738", Cancellation);
        await script.Process.LineAsync("Redis Cluster clients at 127.0.0.1:9748", Cancellation);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task The_script_names_a_later_node_that_fails_to_start()
    {
        // The second node's Redis port is the first node's peer port.
        await using RunScript script = await RunScript.StartAsync("./run.sh 2 --resp 7945");

        (await script.Process.ExitAsync(Cancellation)).ShouldBe(2);

        script.Process.Output.ShouldContain("pinyon-server: node2 did not start");
    }

    [Fact]
    public async Task Interrupting_the_build_exits_at_once_and_starts_no_node()
    {
        await using RunScript script = await RunScript.StartAsync("./run.sh", alwaysBuilds: true);
        await script.Process.LineAsync("Building", Cancellation);

        Signals.SendInterrupt(script.Process.Id);

        (await script.Process.ExitAsync(Cancellation)).ShouldBe(130);
        script.Process.Output.Trim().ShouldBe("Building …");
    }
}
