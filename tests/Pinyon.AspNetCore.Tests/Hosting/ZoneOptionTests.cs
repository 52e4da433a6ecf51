using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

public sealed class ZoneOptionTests
{
    private readonly string[] _at = [$"127.0.0.1:{Ports.Next()}", $"127.0.0.1:{Ports.Next()}"];

    [Theory]
    [InlineData("Seeds")]
    [InlineData("Dns")]
    [InlineData("Members")]
    [Trait("Tier", "integration")]
    public async Task Members_learn_the_zones_of_their_peers_with_every_provider(string provider)
    {
        using Application a = Create(0, provider);
        using Application b = Create(1, provider);

        await Application.ShouldFormAClusterAsync(a, b);

        foreach (Application application in new[] { a, b })
        {
            application.Node.Members.Select(member => member.Zone).ShouldBe(["zone0", "zone1"]);
        }
    }

    [Theory]
    [InlineData("a=127.0.0.1:1", "list every member with its zone, as in a=127.0.0.1:1@east.")]
    [InlineData("a=127.0.0.1:1@west", "does not put this node in that zone")]
    [InlineData("a=127.0.0.1:1@", "the zone of 'a' must have 1 to 255 characters")]
    public async Task A_zone_that_is_missing_from_the_static_member_list_is_an_error(string member, string error)
    {
        await using ServiceProvider services = Build(pinyon => pinyon.UseStatic(member));

        Should.Throw<OptionsValidationException>(() => services.GetRequiredService<PinyonNode>())
            .Message.ShouldContain(error);
    }

    [Fact]
    public async Task A_zone_that_a_custom_membership_provider_omits_is_an_error()
    {
        await using ServiceProvider services = Build(pinyon => pinyon.Configure(
            options => options.Membership = new StaticMembership([new Member("a", "127.0.0.1:1")])));

        Should.Throw<InvalidOperationException>(() => services.GetRequiredService<PinyonNode>())
            .Message.ShouldContain("Member.Zone");
    }

    private static ServiceProvider Build(Action<PinyonBuilder> configure)
    {
        var services = new ServiceCollection();
        configure(services.AddLogging().AddPinyon(options =>
        {
            options.Name = "a";
            options.Zone = "east";
        }));
        return services.BuildServiceProvider();
    }

    private Application Create(int index, string provider)
    {
        string value = provider is "Members" ? $"n0={_at[0]}@zone0,n1={_at[1]}@zone1" : _at[1 - index];
        return new Application(
            null,
            $"Pinyon:Name=n{index}",
            $"Pinyon:Zone=zone{index}",
            $"Pinyon:PeerEndpoint={_at[index]}",
            $"Pinyon:{provider}={value}");
    }
}
