using System.Net;
using System.Net.Sockets;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

[Trait("Program", "native")]
public sealed class StartAndStopTests
{
    [Fact]
    public async Task A_user_without_a_home_directory_can_use_a_peer_secret()
    {
        await using var node = RunningProcess.Start("bash", ["-c", """
            unshare --map-user 54321 true || exit 77
            secret=$(mktemp); trap 'rm $secret' EXIT; openssl rand -hex 32 >$secret
            unshare --map-user 54321 env -u HOME "$@" --peer-secret-file $secret --check
            """, "bash", .. ServerNode.Command]);

        int code = await node.ExitAsync(TestContext.Current.CancellationToken);

        Assert.SkipWhen(code == 77, "This machine does not allow user namespaces.");
        code.ShouldBe(0, node.Output);
    }

    [Fact]
    public async Task Startup_reports_all_errors_together_and_exits_with_code_2()
    {
        using var taken = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        taken.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        taken.Listen();
        int port = ((IPEndPoint)taken.LocalEndPoint!).Port;

        await using var server = ServerNode.Run(
            "--name", "me", "--http", $"{port}", "--memory", "lots", "--wings", "2",
            "--static", "a=127.0.0.1:1,b=127.0.0.1:1");
        int exit = await server.ExitAsync(TestContext.Current.CancellationToken);

        exit.ShouldBe(2);
        string said = server.Output;
        string[] parts = ["--wings", "--memory", "lots", "'a' and 'b' at one address", "--http", "in use"];
        foreach (string part in parts)
        {
            said.ShouldContain(part);
        }
    }

    [Fact]
    public async Task Startup_explains_and_exits_with_code_2_if_a_group_would_get_no_memory()
    {
        await using var server = ServerNode.Run(
            "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}",
            "--memory", "16MB", "--groups", "a;share=0.00001");
        int exit = await server.ExitAsync(TestContext.Current.CancellationToken);

        exit.ShouldBe(2, server.Output);
        server.Output.ShouldContain("pinyon-server: --memory must be at least ");
        server.Output.ShouldContain("not started");
        server.Output.ShouldNotContain("Exception");
    }

    [Theory]
    [InlineData("--help", "--join HOST:PORT")]
    [InlineData("--help-all", "--static NAME=HOST:PORT")]
    [InlineData("--version", "pinyon-server ")]
    public async Task An_informational_flag_prints_its_text_and_exits_with_code_0(string flag, string part)
    {
        await using var server = ServerNode.Run(flag);

        (await server.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0);

        server.Output.ShouldContain(part);
    }

    [Fact]
    public async Task On_SIGTERM_the_server_logs_its_shutdown_and_exits_with_code_0()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(count: 1);
        await cluster.ShouldAnswerAsync();

        Signals.SendTerminate(cluster.Nodes[0].Process.Id);

        (await cluster.Nodes[0].Process.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0);
        cluster.Nodes[0].Process.Output.ShouldContain("has stopped");
        cluster.ShouldHaveNoWarnings();
    }

    [Fact]
    public async Task On_SIGTERM_during_startup_the_server_exits_with_code_0()
    {
        CancellationToken cancellationToken = TestContext.Current.CancellationToken;
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        int peerPort = Ports.Next();
        await using var server = ServerNode.Run(
            "--name", "me", "--http", $"{Ports.Next()}", "--peer-listen", $"{peerPort}", "--memory", "16MB",
            "--join", $"{silent.LocalEndpoint}");
        while (!await IsOpenAsync(peerPort)) // once the port is open, the node waits for a reply
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10), TimeProvider.System, cancellationToken);
        }

        Signals.SendTerminate(server.Id);

        (await server.ExitAsync(cancellationToken)).ShouldBe(0, server.Output);
        server.Output.ShouldNotContain("Exception");
    }

    private static async Task<bool> IsOpenAsync(int port)
    {
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(IPAddress.Loopback, port, TestContext.Current.CancellationToken);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
