namespace Pinyon.Hostile.Tests;

/// <summary>Tests clients that try to exhaust a node's file descriptors.</summary>
public sealed class DescriptorTests
{
    private const int MaxDescriptors = 1_024;
    private const int Clients = 1_224;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_node_keeps_serving_when_clients_outnumber_its_file_descriptors()
    {
        await using var node = new ServerNode("node1", Ports.Next(), Ports.Next()) { MaxDescriptors = MaxDescriptors };
        await node.StartAsync([node]);
        await node.Process.LineAsync($"the limit of open files (ulimit -n) is {MaxDescriptors}", Cancellation);
        List<RawClient> clients = [];
        try
        {
            for (int i = 0; i < Clients; i++)
            {
                RawClient client = await RawClient.ConnectAsync(node);
                clients.Add(client);
                await client.SendAsync($"GET /key-{i} HTTP/1.1\r\nHost: localhost\r\n\r\n");
                (await client.ReadLineAsync()).ShouldBe("HTTP/1.1 404 Not Found", node.Process.Output);
            }

            using var http = new HttpClient();
            (await http.GetStringAsync(new Uri(node.Http, "healthz"), Cancellation)).ShouldContain("ready");
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    [Fact]
    public async Task A_node_keeps_serving_when_too_many_clients_connect_at_once()
    {
        await using var node = new ServerNode("node1", Ports.Next(), Ports.Next()) { MaxDescriptors = MaxDescriptors };
        await node.StartAsync([node]);

        RawClient[] clients = await Task.WhenAll(
            Enumerable.Range(0, Clients).Select(_ => RawClient.ConnectAsync(node)));
        try
        {
            using var http = new HttpClient();
            (await http.GetStringAsync(new Uri(node.Http, "healthz"), Cancellation)).ShouldContain("ready");
        }
        finally
        {
            Array.ForEach(clients, client => client.Dispose());
        }
    }
}
