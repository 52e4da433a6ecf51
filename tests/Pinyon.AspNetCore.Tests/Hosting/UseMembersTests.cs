using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;
using Pinyon.AspNetCore.Hosting;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Members by one line of code or of configuration.</summary>
public sealed class UseMembersTests
{
    private readonly string[] _at = [$"127.0.0.1:{Ports.Next()}", $"127.0.0.1:{Ports.Next()}"];

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Two_members_that_call_UseStatic_form_a_cluster()
    {
        string[] list = [$"a={_at[0]}", $"b={_at[1]}"];
        using Application a = new(pinyon => pinyon.UseStatic(list), "Pinyon:Name=a");
        using Application b = new(pinyon => pinyon.UseStatic(list), "Pinyon:Name=b");

        await Application.ShouldFormAClusterAsync(a, b);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task UseGossip_and_the_Seeds_setting_form_one_cluster()
    {
        using Application a = At(0, pinyon => pinyon.UseGossip(_at));
        using Application b = At(1, null, $"Pinyon:Seeds={_at[0]}, {_at[1]}");

        await Application.ShouldFormAClusterAsync(a, b);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task UseDns_and_the_Dns_setting_form_one_cluster()
    {
        using Application a = At(0, pinyon => pinyon.UseDns(_at[1]));
        using Application b = At(1, null, $"Pinyon:Dns={_at[0]}");

        await Application.ShouldFormAClusterAsync(a, b);
    }

    [Theory]
    [InlineData("shop:7000", "10.0.0.7:7000", "127.0.0.1", "fe80::1", "10.0.0.7")]
    [InlineData("shop:7000", "10.0.0.7:7000", "169.254.172.2", "10.0.0.7")]
    [InlineData("shop:7000", null, "10.0.0.7", "172.17.0.1")]
    [InlineData("localhost:7000", "127.0.0.1:7000", "10.0.0.7")]
    public void The_advertised_address_defaults_to_the_only_address_of_the_machine(
        string name, string? own, params string[] machine)
    {
        HostPort.TryParse(name, out HostPort dns).ShouldBeTrue();
        var options = new PinyonOptions
        {
            Dns = dns,
            InsecurePeers = true,
            MachineAddresses = () => machine.Select(IPAddress.Parse),
        };

        (PinyonOptionsValidator.FindErrors(options).Count == 0 ? $"{OwnAddress.Resolve(options)}" : null).ShouldBe(own);
    }

    [Fact]
    public void Database_discovery_uses_the_private_address_and_ports_of_App_Service()
    {
        Dictionary<string, string> variables =
            new() { ["WEBSITE_PRIVATE_IP"] = "10.1.0.254", ["WEBSITE_PRIVATE_PORTS"] = "20001,20002" };
        var options = new PinyonOptions { ReadEnvironment = variables.GetValueOrDefault };

        DatabaseDiscoverySetup.GetPorts(options).ShouldBe([20001, 20002]);
        $"{DatabaseDiscoverySetup.FindOwnAddress(options, new DatabaseLocation("db"))}".ShouldBe("10.1.0.254");
    }

    [Fact]
    public async Task Code_and_configuration_errors_of_two_caches_are_reported_together()
    {
        using var app = new Application(
            pinyon => pinyon.UseGossip("nowhere", "10.0.0.1:1").UseStatic("a").UseGossip()
                .Services.AddPinyon("far", _ => { }).UseDns("shop"),
            "Pinyon:Dns=shop:1", "Pinyon:AdvertisedEndpoint=10.0.0.2:1", "Pinyon:Etcd:Endpoints=http://etcd:2379");

        var fault = await Should.ThrowAsync<OptionsValidationException>(app.StartAsync);

        fault.Failures.ShouldBe(
        [
            "UseGossip: 'nowhere' is not an address of the form HOST:PORT.",
            "UseStatic: 'a' is not a member of the form NAME=HOST:PORT.",
            "UseGossip needs at least one address.",
            "Pinyon:Etcd needs the package Pinyon.Etcd and a call to UseEtcd().",
            "Seeds and Dns each select a membership provider; use one.",
            "Members on other machines need an open peer port on this node, where non-members could read and write all "
                + "entries; give all members PeerSecretFile, or allow it with InsecurePeers.",
            "Node 'far': UseDns: 'shop' is not an address of the form HOST:PORT.",
        ]);
    }

    [Fact]
    public void Each_keyed_cache_reads_its_own_configuration_section()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine(["Pinyon:Name=one", "Pinyon:Caches:far:Name=two"]);
        builder.AddPinyon();
        builder.AddPinyon("far");
        using IHost host = builder.Build();

        host.Services.GetRequiredService<PinyonNode>().Self.Name.ShouldBe("one");
        host.Services.GetRequiredKeyedService<PinyonNode>("far").Self.Name.ShouldBe("two");
    }

    private Application At(int place, Action<PinyonBuilder>? add, params string[] settings) =>
        new(add, [$"Pinyon:Name=node{place}", $"Pinyon:PeerEndpoint={_at[place]}", .. settings]);
}
