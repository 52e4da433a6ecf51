using System.Text.Json.Nodes;
using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Dumps;

/// <summary>Dumps a cluster of real processes after it has removed a killed member from its member list.</summary>
[Trait("Tier", "integration")]
public sealed class LostMemberDumpTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-dump-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task A_dump_is_incomplete_if_a_group_has_fewer_replicas_than_members_were_lost()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        await using var a = ServerNode.WithFreePorts("a");
        await using var b = ServerNode.WithFreePorts("b");
        string[] flags = ["--memory", "64MB", "--join", a.Peer, "--groups", "default;replicas=0,copied"];
        await a.StartAsync(flags);
        await b.StartAsync(flags);
        await a.Process.LineAsync("Finished migrating to b", token);
        var cli = new TestCli($"127.0.0.1:{a.HttpPort}");
        for (int i = 0; i < 20; i++) (await cli.RunAsync("set", $"key{i}", "1")).ShouldSucceed();
        string file = Path.Combine(_directory.FullName, "cache.dump");
        (await cli.RunAsync("dump", file)).ShouldSucceed();
        byte[] complete = await File.ReadAllBytesAsync(file, token);

        using (var process = System.Diagnostics.Process.GetProcessById(b.Process.Id)) process.Kill();
        using var http = new HttpClient { BaseAddress = a.Http };
        await WaitUntilAloneAsync(http, token);

        foreach (TestCli each in (TestCli[])[cli, CreateReader(http), CreateClientOfFirstRelease(http)])
        {
            CliResult result = await each.RunAsync("dump", file, "--json");

            result.ExitCode.ShouldBe(ExitCode.ProblemsFound);
            result.Output.ShouldContain("\"complete\":false");
            (await File.ReadAllBytesAsync(file, token)).ShouldBe(complete);
            (await each.RunAsync("dump", $"{file}.copied", "--group", "copied")).ShouldSucceed();
        }
    }

    private static async Task WaitUntilAloneAsync(HttpClient http, CancellationToken token)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(token);
        timeout.CancelAfter(TimeSpan.FromMinutes(1));
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        while (JsonNode.Parse(await http.GetStringAsync("/v1/members", token))!["members"]!.AsArray().Count > 1)
        {
            await timer.WaitForNextTickAsync(timeout.Token);
        }
    }

    /// <summary>Returns a command that may not list the members, as with a token without <c>admin</c>.</summary>
    private static TestCli CreateReader(HttpClient http) => new((request, token) =>
        request.RequestUri!.AbsolutePath == "/v1/members"
            ? Task.FromResult(TestCli.Problem(403, "permission_denied"))
            : http.GetAsync(request.RequestUri.PathAndQuery, token));

    /// <summary>Returns a command whose node reports lost members only in a diagnosis, as version 0.1.0 does.</summary>
    private static TestCli CreateClientOfFirstRelease(HttpClient http) => new(async (request, token) =>
    {
        JsonNode json = JsonNode.Parse(await http.GetStringAsync(request.RequestUri!.PathAndQuery, token))!;
        json.AsObject().Remove("lostMemberCount");
        return TestCli.Json(json.ToJsonString());
    });
}
