namespace Pinyon.Cluster.Tests;

/// <summary>A process that gossips to a cluster whose secret it does not have.</summary>
public sealed class WithoutSecretTests : IDisposable
{
    private readonly string _secret = Path.GetTempFileName();

    [Fact]
    public async Task Gossip_from_a_node_without_the_secret_is_rejected_and_logged()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(_secret, $"{Guid.NewGuid():N}{Guid.NewGuid():N}", cancellation);
        await using var cluster = LocalCluster.WithFreePorts(1);
        ServerNode member = cluster.Nodes[0];
        await member.StartAsync("--memory", "64MB", "--peer-secret-file", _secret);

        await using var outsider = ServerNode.Run(
            "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}", "--memory", "64MB", "--join", member.Peer);

        string line = await member.Process.LineAsync("Rejected a connection to the peer port", cancellation);
        line.ShouldContain("The client has no secret and no certificate.");
        await cluster.SeesAsync(member, members: 1);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_node_with_a_secret_that_the_others_lack_logs_the_mismatch()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await File.WriteAllTextAsync(_secret, $"{Guid.NewGuid():N}{Guid.NewGuid():N}", cancellation);
        await using var cluster = LocalCluster.WithFreePorts(1);
        await cluster.Nodes[0].StartAsync("--memory", "64MB");

        await using var newcomer = ServerNode.Run(
            "--http", $"{Ports.Next()}", "--peer-listen", $"{Ports.Next()}",
            "--memory", "64MB", "--peer-secret-file", _secret, "--join", cluster.Nodes[0].Peer);

        (await newcomer.LineAsync("No member replied", cancellation)).ShouldContain("the same secret");
        (await newcomer.LineAsync("is not ready", cancellation)).ShouldContain("it refused the TLS handshake");
    }

    public void Dispose() => File.Delete(_secret);
}
