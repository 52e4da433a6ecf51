using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>The commands of docs/operate/security.md make files that nodes and clients can use.</summary>
[Trait("Program", "native")]
public sealed class SecurityPageTests : IAsyncDisposable
{
    private static readonly string Page =
        File.ReadAllText(Path.Combine(RunScript.Root, "docs", "operate", "security.md"));

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-security-");
    private readonly ServerNode _node = ServerNode.WithFreePorts("node1");

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task Page_CertificateAndToken_LetAClientIn()
    {
        await RunAsync(Scripts());
        string[] newTokenCommands = Lines("pinyon-server --new-token");
        string made = await RunAsync(newTokenCommands[0]);
        await RunAsync(newTokenCommands[1]);
        (await File.ReadAllLinesAsync(PathOf("tokens"), TestContext.Current.CancellationToken))[1]
            .ShouldStartWith("checkout read,write:carts,users ");
        string token = made.Split('\n').Single(line => line.StartsWith("  ", StringComparison.Ordinal)).Trim();
        await _node.StartAsync(
            "--http-cert", PathOf("http.pem"), "--http-key", PathOf("http.key"), "--tokens", PathOf("tokens"),
            "--peer-secret-file", PathOf("pinyon.secret"));

        string[] requests = Lines("curl ");
        requests.Length.ShouldBe(2);
        string answer = await RunAsync(
            $"TOKEN={token}\n{string.Join('\n', requests).Replace(":8080", $":{_node.HttpPort}")}");

        answer.ShouldContain("nut");
    }

    [Fact]
    public async Task Page_CertificateOfAMember_StartsIt()
    {
        await RunAsync(Scripts());

        await _node.StartAsync(
            "--peer-cert", PathOf("node1.pem"), "--peer-key", PathOf("node1.key"), "--peer-ca", PathOf("ca.pem"));

        _node.Process.Output.ShouldNotContain("warn:");
    }

    /// <summary>Returns the page's scripts, concatenated.</summary>
    private static string Scripts() => string.Concat(
        Page.Split("```bash\n").Skip(1).Select(part => part[..part.IndexOf("```", StringComparison.Ordinal)]));

    /// <summary>Returns the commands of the page's console blocks that begin with <paramref name="start"/>.</summary>
    private static string[] Lines(string start) =>
    [
        .. from line in Page.Split('\n')
           where line.StartsWith($"$ {start}", StringComparison.Ordinal)
           select line[2..],
    ];

    private string PathOf(string name) => Path.Combine(_directory.FullName, name);

    private async Task<string> RunAsync(string script)
    {
        Tier.RequireProgram("curl");
        Tier.RequireProgram("openssl");
        string program = $"pinyon-server() {{ {string.Join(' ', ServerNode.Command)} \"$@\"; }}";
        await using var shell = RunningProcess.Start(
            "env", ["--chdir", _directory.FullName, "bash", "-ec", $"{program}\n{script}"]);
        (await shell.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, shell.Output);
        return shell.Output;
    }
}
