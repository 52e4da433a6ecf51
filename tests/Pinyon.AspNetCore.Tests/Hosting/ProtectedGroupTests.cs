using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests when an application must state the replica count of a group that protects entries.</summary>
public sealed class ProtectedGroupTests
{
    [Theory]
    [InlineData("Seeds=127.0.0.1:7000")]
    [InlineData("Members=a=127.0.0.1:7000,b=127.0.0.1:7001")]
    [InlineData("JoinLocal=true")]
    [InlineData("Servers=127.0.0.1:7000")]
    public void In_a_cluster_the_options_are_invalid_without_a_count(string cluster)
    {
        string error = Should.Throw<OptionsValidationException>(() => GetOptions(cluster)).Message;

        error.ShouldContain("'locks'");
        error.ShouldContain("ReplicaCount to 1");
        error.ShouldContain("to 0");
    }

    [Theory]
    [InlineData("Seeds=127.0.0.1:7000 Groups:locks:ReplicaCount=0", 0)]
    [InlineData("Seeds=127.0.0.1:7000 Groups:locks:ReplicaCount=1", 1)]
    [InlineData("Members=a=127.0.0.1:7000", 0)]
    [InlineData("JoinLocal=false", 0)]
    public void A_stated_count_or_a_single_node_is_valid(string settings, int expected) =>
        GetOptions(settings).Groups.Single(group => group.Name is "locks").ReplicaCount.ShouldBe(expected);

    private static PinyonOptions GetOptions(string settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration.AddCommandLine([.. $"Name=a {settings}".Split(' ').Select(each => $"Pinyon:{each}")]);
        builder.AddPinyon().AddGroup("locks", group => group.EvictionScope = EvictionScope.Volatile);
        using IHost host = builder.Build();
        return host.Services.GetRequiredService<IOptions<PinyonOptions>>().Value;
    }
}
