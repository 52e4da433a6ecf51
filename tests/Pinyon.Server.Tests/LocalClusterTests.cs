using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests;

public sealed class LocalClusterTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Each_node_gets_its_own_ports_and_defaults_never_override_user_settings()
    {
        using TestMachine machine = new TestMachine()
            .WithVariable("PINYON__MEMORY_BYTES", "1GB")
            .WithFile("appsettings.json", """{"Pinyon": {"LogLevel": "debug"}}""");

        LocalClusterPlan plan = machine.Read("--local-cluster", "3", "--grpc", "5000", "--demo").LocalCluster!;

        string.Join(' ', plan.GetArguments(2, seed: 1)).ShouldBe("--name=node3 --http=9529 --resp=9729 "
            + "--peer-listen=7948 --grpc=5002 --join=127.0.0.1:7947 --demo=on --min-members=2 --replicas=1");
    }

    [Theory]
    [InlineData("3", "default scores")]
    [InlineData("3 --groups users", "default users scores")]
    [InlineData("3 --groups scores;ttl=1m", "default scores")]
    [InlineData("3 --address 127.0.0.1", "default scores")]
    [InlineData("1 -api", "default scores")]
    [InlineData("3 --demo off", "default")]
    public void The_nodes_have_the_sample_group_unless_it_is_turned_off(string line, string groups)
    {
        using var machine = new TestMachine();

        LocalClusterPlan plan = machine.Read(["--local-cluster", .. line.Split(' ')]).LocalCluster!;

        machine.OptionsOf([.. plan.GetArguments(0, seed: 0)]).Node.Groups.Select(group => group.Name)
            .ShouldBe(groups.Split(' '));
    }

    [Theory]
    [InlineData("--demo", "--local-cluster takes the number of nodes, from 1 to 64.")]
    [InlineData("0", "--local-cluster takes the number of nodes, from 1 to 64.")]
    [InlineData("65", "--local-cluster takes the number of nodes, from 1 to 64.")]
    [InlineData("2 --resp 65535", "--resp takes the port of the first node, from 1 to 65534.")]
    [InlineData("2 --name a", "--name applies to a single node; omit it or --local-cluster.")]
    [InlineData("2 --memory", "--memory needs a value: --memory SIZE.")]
    [InlineData("2 --http 80", "--http is in use.")]
    [InlineData("2 --port 80", "--http is in use.")]
    public void One_mistake_in_the_local_cluster_flags_produces_one_error(string line, string error)
    {
        using var machine = new TestMachine { Probe = address => address.Port == 80 ? "is in use" : null };

        machine.ErrorsOf(["--local-cluster", .. line.Split(' ')]).ShouldBe([error]);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task The_nodes_form_one_cluster_and_stop_when_the_parent_process_is_killed()
    {
        int port = Ports.Next(count: 6);
        string flags = $"--local-cluster 2 --memory 64MB --http {port} --resp {port + 2} --peer-listen {port + 4}";
        await using (RunningProcess parent = ServerNode.Run(flags.Split(' ')))
        {
            await parent.LineAsync("2 nodes are ready", Cancellation);
            using var first = new RestClient(new Uri($"http://127.0.0.1:{port}"));
            using var second = new RestClient(new Uri($"http://127.0.0.1:{port + 1}"));

            await first.SendAsync("PUT /v1/groups/default/keys/pine", "nut");

            (await second.SendAsync("GET /v1/groups/default/keys/pine")).Text.ShouldBe("nut");
        }

        using var timeout = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50));
        while (!Ports.IsFree(port + 2) || !Ports.IsFree(port + 3)) await timer.WaitForNextTickAsync(timeout.Token);
    }
}
