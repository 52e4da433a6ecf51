using Microsoft.Extensions.DependencyInjection;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests hosts that resolve services which the application itself never asks for.</summary>
public sealed class ServiceResolutionTests
{
    [Theory]
    [InlineData("alone", null)]
    [InlineData("alone", "keyed")]
    [InlineData("static", null)]
    [InlineData("gossip", null)]
    [InlineData("dns", "keyed")]
    [InlineData("custom", null)]
    public void Every_singleton_resolves_with_every_membership_provider(string membership, string? key)
    {
        var services = new ServiceCollection();
        PinyonBuilder pinyon = key is null ? services.AddPinyon(Configure) : services.AddPinyon(key, Configure);
        pinyon.AddHybridCache().AddDistributedCache().AddOutputCache().AddHealthCheck().AddTypedGroup<string>("texts");
        string address = $"127.0.0.1:{Ports.Next()}";
        if (membership is "static") pinyon.UseStatic($"a={address}");
        if (membership is "gossip") pinyon.UseGossip(address);
        if (membership is "dns") pinyon.UseDns("localhost:7946");
        if (membership is "gossip" or "dns")
        {
            pinyon.Configure(options => options.PeerEndpoint = System.Net.IPEndPoint.Parse(address));
        }

        if (membership is "custom")
        {
            services.AddSingleton<IMembershipProvider>(new StaticMembership([new Member("a", address)]));
        }

        using ServiceProvider provider = services.BuildServiceProvider(validateScopes: true);
        foreach (ServiceDescriptor service in services.Where(each => each.Lifetime is ServiceLifetime.Singleton))
        {
            if (service.ServiceType.IsGenericTypeDefinition) continue;
            provider.GetKeyedService(service.ServiceType, service.ServiceKey).ShouldNotBeNull($"{service}");
        }
    }

    [Theory]
    [InlineData(null, "none")]
    [InlineData(null, "none/default")]
    [InlineData(null, 7)]
    [InlineData("keyed", "default")]
    [InlineData("keyed", "keyed/none")]
    public void An_unknown_service_key_resolves_to_no_group(string? node, object key)
    {
        var services = new ServiceCollection();
        _ = node is null ? services.AddPinyon(Configure) : services.AddPinyon(node, Configure);
        using ServiceProvider provider = services.BuildServiceProvider();

        provider.GetKeyedService<CacheGroup>(key).ShouldBeNull();
        Should.Throw<InvalidOperationException>(() => provider.GetRequiredKeyedService<CacheGroup>(key));
    }

    private static void Configure(PinyonOptions options) => options.Name = "a";
}
