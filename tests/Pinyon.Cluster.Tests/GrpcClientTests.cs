using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Tests the gRPC API with clients in other languages: Python's grpcio, and grpcurl.</summary>
public sealed class GrpcClientTests
{
    /// <summary>The interpreter for which the system's packages install grpcio.</summary>
    private const string Python = "/usr/bin/python3";

    private static readonly string ProtoDirectory = Path.Combine(RunScript.Root, "proto");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_Python_grpcio_client_with_generated_stubs_can_call_every_method()
    {
        await RequireGrpcioAsync();
        int port = Ports.Next();
        await using var cluster = LocalCluster.WithFreePorts(2);
        await Task.WhenAll(
            cluster.Nodes[0].StartAsync(cluster.Nodes, "--grpc", $"{port}"),
            cluster.Nodes[1].StartAsync(cluster.Nodes));
        string script = Path.Combine(AppContext.BaseDirectory, "clients", "grpc_client.py");

        await using var client = RunningProcess.Start(Python, script, ProtoDirectory, $"127.0.0.1:{port}");

        (await client.ExitAsync(Cancellation)).ShouldBe(0, client.Output);
        client.Output.ShouldContain("node1 node2");
    }

    [Fact]
    public async Task A_Python_grpcio_client_exchanges_a_hello_and_a_ping_on_the_peer_port()
    {
        await RequireGrpcioAsync();
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--peer-transport", "grpc");
        string script = Path.Combine(AppContext.BaseDirectory, "clients", "grpc_peer.py");

        await using var client = RunningProcess.Start(Python, script, ProtoDirectory, cluster.Nodes[0].Peer);

        (await client.ExitAsync(Cancellation)).ShouldBe(0, client.Output);
        client.Output.ShouldContain("pong from node1");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Every_command_in_the_guide_prints_the_documented_output()
    {
        Tier.RequireProgram("grpcurl");
        await RequireGrpcioAsync();
        var page = new GuidePage("server/grpc.md")
        {
            Preparation = $"ln -s '{ProtoDirectory}' proto; ln -s {Python} .bin/python3",
        };

        await page.TypeAsync(page.Titles);
    }

    private static async Task RequireGrpcioAsync()
    {
        Tier.RequireProgram(Python);
        await using var probe = RunningProcess.Start(Python, "-c", "import grpc, grpc_tools.protoc");
        Tier.Require(await probe.ExitAsync(Cancellation) == 0, "python3-grpcio or python3-grpc-tools is not installed");
    }
}
