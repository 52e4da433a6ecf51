using Pinyon.Cluster.Tests.Applications;

namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>Tests applications in production whose settings would keep their instances apart.</summary>
public sealed class MemberSourceTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task With_only_a_peer_endpoint_the_start_fails_and_names_the_choices(bool hasPortZero)
    {
        await using var application =
            new ApplicationProcess($"--Pinyon:PeerEndpoint=127.0.0.1:{(hasPortZero ? 0 : Ports.Next())}");

        string error = await ShouldFailAsync(application.Process);

        error.ShouldContain("PeerEndpoint");
        error.ShouldContain("Seeds");
        error.ShouldContain("JoinLocal");
    }

    [Theory]
    [InlineData("--Pinyon:PeerEndpoint=ADDRESS", "--Pinyon:Seeds=ADDRESS")]
    [InlineData("--Pinyon:PeerEndpoint=ADDRESS", "--Pinyon:JoinLocal=false")]
    [InlineData("--Pinyon:PeerEndpoint=ADDRESS", "--environment=Development")]
    [InlineData("--Pinyon:PeerEndpoint=127.0.0.1:0", "--Pinyon:JoinLocal=true")]
    public async Task A_first_instance_caches_if_it_says_so_or_runs_in_Development(string endpoint, string choice)
    {
        string address = $"127.0.0.1:{Ports.Next()}";
        await using var application =
            new ApplicationProcess(endpoint.Replace("ADDRESS", address), choice.Replace("ADDRESS", address));

        await application.ListensAsync();

        (await application.CachesAsync()).ShouldBeTrue();
    }

    [Fact]
    public async Task JoinLocal_false_beside_database_discovery_fails_the_start_and_names_both()
    {
        DirectoryInfo folder = Directory.CreateTempSubdirectory("pinyon-shop-");
        string sample = Path.Combine(RunScript.Root, "samples", "Shop");
        try
        {
            await using var shop = RunningProcess.Start("dotnet", [
                Path.Combine(sample, "bin", SamplesTests.Configuration, "net11.0", "Shop.dll"),
                "--environment=Production", $"--urls=http://127.0.0.1:{Ports.Next()}", $"--contentRoot={sample}",
                $"--ConnectionStrings:Sqlite=Data Source={folder}/shop.db", "--Pinyon:JoinLocal=false",
            ]);

            string error = await ShouldFailAsync(shop);

            error.ShouldContain("Pinyon:JoinLocal");
            error.ShouldContain("UseDatabaseDiscovery");
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    private static async Task<string> ShouldFailAsync(RunningProcess application)
    {
        string error = await application.LineAsync("Pinyon cannot", Token);
        (await application.ExitAsync(Token)).ShouldNotBe(0);
        application.Output.ShouldNotContain("Now listening");
        return error;
    }
}
