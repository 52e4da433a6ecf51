using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Hosts;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Access;

/// <summary>
/// Tests who may join a node whose peer port another cache's flags have opened. The processes run in network namespaces
/// of the test, and the public addresses are from the ranges for documentation.
/// </summary>
public sealed class PublicPeerTests
{
    private const string Setting = "--allow-public";
    private const string PublicAddress = "203.0.113.2";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData($"-ip={PublicAddress}")]
    [InlineData("-ip=2001:db8::2")]
    [InlineData($"-ip=10.0.0.7 --advertise {PublicAddress}:7980")]
    [InlineData($"--address {PublicAddress}")]
    [InlineData("--address 0.0.0.0")]
    [InlineData("--name a --peer a")]
    public void A_public_own_address_needs_a_setting_that_accepts_or_protects_it(string flags)
    {
        using TestMachine machine = new TestMachine { Addresses = [PublicAddress] }
            .WithVariable("IP_ADDRESS", PublicAddress)
            .WithFile("secret", new string('a', 64));

        machine.ErrorsOf(flags.Split(' ')).ShouldHaveSingleItem().ShouldContain(Setting);

        machine.OptionsOf([.. flags.Split(' '), Setting]);
        machine.OptionsOf([.. flags.Split(' '), "--insecure-peers"]);
        machine.OptionsOf([.. flags.Split(' '), "--peer-secret-file", "secret"]);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_server_with_a_public_own_address_does_not_start()
    {
        using var network = HostNetwork.Create(1);
        network.AddAddress(network.Hosts[0], PublicAddress);

        await using RunningProcess node = Start(network.Hosts[0], $"-ip={PublicAddress}");

        await Wait.UntilAsync(() => node.HasExited || node.Output.Contains("is ready"));
        node.Output.ShouldNotContain("is ready");
        (await node.ExitAsync(Cancellation)).ShouldBe(2);
        node.Output.ShouldContain(Setting);
    }

    [Theory]
    [Trait("Tier", "full")]
    [InlineData("tcp", true, "", false)]
    [InlineData("grpc", true, "", false)]
    [InlineData("grpc", false, "", true)]
    [InlineData("grpc", true, Setting, true)]
    [InlineData("tcp", true, "--insecure-peers", true)]
    public async Task A_public_peer_joins_only_if_a_setting_allows_it(
        string transport, bool isPublic, string flag, bool joins)
    {
        using var network = HostNetwork.Create(2);
        (Host here, Host there) = (network.Hosts[0], network.Hosts[1]);
        network.AddAddress(there, PublicAddress);
        string address = isPublic ? PublicAddress : there.Address;
        network.Configure(there, $"ip route replace default via 10.77.2.1 src {address}");
        await using RunningProcess node = Start(here, $"-ip={here.Address} -port=9000 {flag}");
        await node.LineAsync("is ready", Cancellation);

        await using RunningProcess peer = Start(
            there,
            $"--name other --peer-listen {address}:8900 --insecure-peers --join {here.Address}:8900 "
            + $"--peer-transport {transport}");

        await Wait.UntilAsync(() => HasJoined() || node.Output.Contains("Rejected a connection"));
        HasJoined().ShouldBe(joins, node.Output);
        if (!joins) (await node.LineAsync("Rejected a connection", Cancellation)).ShouldContain(Setting);

        bool HasJoined() => node.Output.Split('\n').Any(line => line.Contains(" other") && line.Contains("Joined:"));
    }

    private static RunningProcess Start(Host host, string flags)
    {
        string[] words = flags.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        string[] command = [.. host.Prefix, .. ServerNode.Command, "--memory", "32MB", .. words];
        return RunningProcess.Start(command[0], command[1..]);
    }
}
