using System.Diagnostics;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

public sealed class UnreadLogTests
{
    [Theory]
    [InlineData("text")]
    [InlineData("json")]
    public async Task A_node_keeps_serving_while_nobody_reads_its_log(string format)
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        int port = Ports.Next();
        string[] flags = $"--http {port} --peer-listen {Ports.Next()} --log-level debug --log-format {format}".Split();
        var start = new ProcessStartInfo(ServerNode.Command[0], [.. ServerNode.Command.Skip(1), .. flags])
        {
            UseShellExecute = false,
            RedirectStandardOutput = true,
        };
        using Process node = Process.Start(start)!;
        try
        {
            await Wait.UntilAsync(async () =>
                (await node.StandardOutput.ReadLineAsync(cancellation)).ShouldNotBeNull().Contains("is ready"));
            using var client = new RestClient(new Uri($"http://127.0.0.1:{port}"));

            // The pipe and the logger's queue hold about 3,200 lines.
            for (int i = 0; i < 5_000; i++)
            {
                (await client.SendAsync("GET /v1/groups/default/keys/missing")).ShouldHaveStatus(404);
            }
        }
        finally
        {
            node.Kill();
            await node.WaitForExitAsync(cancellation);
        }
    }
}
