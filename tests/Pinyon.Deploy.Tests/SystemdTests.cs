using System.Net.Sockets;
using System.Text;

namespace Pinyon.Deploy.Tests;

/// <summary>
/// Tests the unit file under a real systemd, and the notifications that a node sends to the notify socket.
/// </summary>
[Collection(Engine.InTurn)]
public sealed class SystemdTests(Engine engine)
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_documented_commands_install_a_sandboxed_service_that_restarts_if_hung()
    {
        Shell outside = await engine.EnterAsync("systemd-analyze", "openssl");
        await outside.RunAsync("tests/containers/systemd.sh");
        Shell shell = outside.In("systemd");

        await shell.TypeAsync("systemd");

        (await shell.RunAsync("systemd-analyze verify pinyon.service")).ShouldBeEmpty();
        await shell.RunAsync("systemd-analyze security --offline=true --threshold=20 deploy/systemd/pinyon.service");
        string status = await shell.RunAsync("cat /proc/$(systemctl show -P MainPID pinyon)/{status,mountinfo}");
        status.ShouldNotContain("Uid:\t0");
        status.ShouldContain("CapBnd:\t0000000000000000");
        status.ShouldContain(" / / ro,");

        string log = await shell.RunAsync("""
            echo '{"Pinyon": {"Groups": {"notes": {"From": "file:/usr/share"}}}}' >/etc/pinyon/appsettings.json
            systemctl reload pinyon
            until [[ $(journalctl) == *'added group notes'* ]]; do sleep 0.3; done
            sed -i 's/^WatchdogSec=.*/WatchdogSec=2/' /etc/systemd/system/pinyon.service
            systemctl daemon-reload
            systemctl restart pinyon
            systemctl kill --signal STOP pinyon
            until [[ $(systemctl show -P NRestarts pinyon) != 0 ]] && pinyon-server --health; do sleep 0.3; done
            systemctl stop pinyon
            journalctl --sync
            journalctl
            """);
        log.ShouldContain("Watchdog timeout");
        log.ShouldContain("has stopped.");
    }

    [Fact]
    public async Task A_node_sends_READY_and_WATCHDOG_and_STOPPING_to_the_notify_socket()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Only Linux has abstract sockets.");
        string name = $"pinyon-{Guid.NewGuid()}";
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.Bind(new UnixDomainSocketEndPoint($"\0{name}"));
        int port = Ports.Next();
        await using RunningProcess node = Start($"@{name}", port);

        await ReceiveAsync(systemd, "READY=1");
        Ports.IsFree(port).ShouldBeFalse();
        for (int i = 0; i < 3; i++) await ReceiveAsync(systemd, "WATCHDOG=1");
        Signals.SendTerminate(node.Id);

        await ReceiveAsync(systemd, "STOPPING=1");
        (await node.ExitAsync(Cancellation)).ShouldBe(0);
    }

    [Fact]
    public async Task A_node_with_a_missing_notify_socket_warns_once_and_still_starts()
    {
        await using RunningProcess node = Start("/no/such/socket", Ports.Next());

        await node.LineAsync("is ready", Cancellation);
        Signals.SendTerminate(node.Id);

        (await node.ExitAsync(Cancellation)).ShouldBe(0);
        node.Output.AsSpan().Count("systemd cannot be notified at /no/such/socket").ShouldBe(1);
    }

    private static RunningProcess Start(string socket, int port) => RunningProcess.Start("env", [
        $"NOTIFY_SOCKET={socket}", "WATCHDOG_USEC=600000", .. ServerNode.Command,
        "--http", $"{port}", "--peer-listen", $"{Ports.Next()}", "--memory", "16MB",
    ]);

    private static async Task ReceiveAsync(Socket socket, string state)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        byte[] buffer = new byte[256];
        while (true)
        {
            int length = await socket.ReceiveAsync(buffer, limit.Token);
            string said = Encoding.ASCII.GetString(buffer, 0, length);
            if (said == state) return;
            said.ShouldBe("WATCHDOG=1");
        }
    }
}
