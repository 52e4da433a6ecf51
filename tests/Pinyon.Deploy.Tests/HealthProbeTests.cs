using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Pinyon.Deploy.Tests;

/// <summary><c>pinyon-server --health</c>, as a process.</summary>
[Collection(Engine.InTurn)]
public sealed class HealthProbeTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("", "no response in 3 s")]
    [InlineData("HTTP/1.1 503 Busy\r\nContent-Length: 0\r\n\r\n", "503")]
    public async Task The_probe_fails_and_prints_why_if_it_gets_no_healthy_response(string answer, string reason)
    {
        int port = Ports.Next();
        using var listener = new TcpListener(IPAddress.Loopback, port);
        using var limit = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        listener.Start();
        await using RunningProcess probe = ServerNode.Run("--health", "--http", $"{port}");
        using Socket connection = await listener.AcceptSocketAsync(limit.Token);

        await connection.ReceiveAsync(new byte[1024], limit.Token);
        await connection.SendAsync(Encoding.ASCII.GetBytes(answer), limit.Token);

        (await probe.ExitAsync(Cancellation)).ShouldBe(1);
        probe.Output.ShouldContain(reason);
    }
}
