using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs the commands of docs/operate/security.md unchanged.</summary>
[Trait("Program", "native")]
public sealed class SecurityPageTests : IAsyncDisposable
{
    private const string Page = "operate/security.md";

    private static readonly GuidePage Guide = new(Page, until: "Limit a token to groups");

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-security-");
    private readonly ServerNode _node = ServerNode.WithFreePorts("node1");

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task The_documented_certificate_and_token_commands_give_a_client_access()
    {
        Tier.RequireProgram("openssl");

        await Guide.TypeAsync(Guide.Titles);
    }

    [Fact]
    public Task A_token_can_be_limited_to_groups() =>
        new GuidePage(Page, from: "Limit a token to groups").TypeAsync();

    [Fact]
    public async Task A_node_starts_with_the_documented_member_certificate()
    {
        await RunAsync(ShownCommand.In(GuidePage.Read(Page, from: "Member certificates")).Single().Line);

        await _node.StartAsync(
            "--peer-cert", PathOf("node1.pem"), "--peer-key", PathOf("node1.key"), "--peer-ca", PathOf("ca.pem"));

        _node.Process.Output.ShouldNotContain("warn:");
    }

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);

    private async Task RunAsync(string script)
    {
        Tier.RequireProgram("openssl");
        await using var shell = RunningProcess.Start(
            "env", ["--chdir", _directory.FullName, "bash", "-ec", script]);
        (await shell.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, shell.Output);
    }
}
