using Microsoft.Extensions.Options;
using Pinyon.Reports;
using Pinyon.Testing;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests that an instance that cannot reach the others reports a health problem.</summary>
public sealed class MinMembersTests
{
    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_node_reports_a_problem_until_enough_members_have_joined()
    {
        string seed = $"127.0.0.1:{Ports.Next()}";
        using Application first = new(null, "Pinyon:Name=a", $"Pinyon:PeerEndpoint={seed}", "Pinyon:MinMembers=2");
        using Application second = new(null, "Pinyon:PeerEndpoint=0", $"Pinyon:Seeds={seed}");
        await first.StartAsync();
        first.Node.FindProblem(HealthProblem.Membership)
            .ShouldNotBeNull().ShouldContain("reaches 1 of the 2 members that MinMembers");

        await second.StartAsync();

        await Wait.UntilAsync(() => first.Node.FindProblem(HealthProblem.Membership) is null);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_listed_member_that_is_down_does_not_count_toward_the_minimum()
    {
        string members = $"Pinyon:Members=a=127.0.0.1:{Ports.Next()},b=127.0.0.1:{Ports.Next()}";
        using var app = new Application(null, "Pinyon:Name=a", members, "Pinyon:MinMembers=2");

        await app.StartAsync();

        app.Node.FindProblem(HealthProblem.Membership).ShouldNotBeNull().ShouldContain("reaches 1 of the 2 members");
    }

    [Fact]
    public void An_idle_node_notices_that_a_listed_member_is_partitioned()
    {
        VirtualCluster.Run(nodes: 2, pinyon => pinyon.Configure(options => options.MinMembers = 2), async cluster =>
        {
            var node = cluster.Nodes[0].Get<PinyonNode>();
            await cluster.AdvanceAsync(TimeSpan.FromMinutes(1));
            node.FindProblem(HealthProblem.Membership).ShouldBeNull();

            cluster.Partition(cluster.Nodes[1]);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(8));
            node.FindProblem(HealthProblem.Membership).ShouldNotBeNull().ShouldContain("reaches 1 of the 2 members");

            await cluster.HealAsync();
            node.FindProblem(HealthProblem.Membership).ShouldBeNull();
        });
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_node_that_reaches_no_seed_reports_a_problem_even_without_MinMembers()
    {
        using var app = new Application(null, "Pinyon:PeerEndpoint=0", $"Pinyon:Seeds=127.0.0.1:{Ports.Next()}");

        await app.StartAsync();

        app.Node.FindProblem(HealthProblem.Membership)
            .ShouldNotBeNull().ShouldContain("no member replies at its seeds");
    }

    [Fact]
    public async Task MinMembers_without_a_membership_provider_is_rejected()
    {
        using var app = new Application(null, "Pinyon:MinMembers=2");

        (await Assert.ThrowsAnyAsync<Exception>(app.StartAsync)).Message.ShouldContain("would never be ready");
    }

    [Theory]
    [InlineData("0", "MinMembers must be 1 or more")]
    [InlineData("2", "MinMembers is 2, but Members lists only 1")]
    public async Task An_invalid_or_unattainable_MinMembers_value_is_rejected(string minimum, string error)
    {
        using var app = new Application(
            null, "Pinyon:Name=a", "Pinyon:Members=a=127.0.0.1:1", $"Pinyon:MinMembers={minimum}");

        (await Should.ThrowAsync<OptionsValidationException>(app.StartAsync)).Message.ShouldContain(error);
    }
}
