using Microsoft.Extensions.Logging;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Groups;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Diagnostics;

/// <summary>Tests that routine changes of a cluster log no warning, and that the similar faults do.</summary>
public sealed class HealthyClusterLogTests
{
    private static readonly CacheKey[] Keys = [.. Enumerable.Range(0, 8).Select(i => new CacheKey($"key-{i}"))];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Listed_members_that_start_one_after_another_log_no_warning(int minMembers) => Run("", async cluster =>
    {
        cluster.MinMembers = minMembers;
        foreach (char name in "abc")
        {
            cluster.Start($"{name}", "abc", isReady: false);
            await cluster[name].JoinAsync();
            await cluster.PassAsync(4_000);
            if (cluster[name].Views.LocalState.StartGate.Obstacle is null) await UseAsync(cluster, name);
        }

        await cluster.PassAsync(20_000);

        cluster.ShouldBeSettled("abc");
        cluster.Log.ShouldHaveNoWarnings();
    });

    [Fact]
    public void A_join_and_a_rolling_restart_and_a_stop_log_no_warning() => Run("ab", async cluster =>
    {
        await UseAsync(cluster, 'a');
        await cluster.StartAsync('c', "abc");
        foreach ((char restarted, char used) in "abc".Zip("bca"))
        {
            Task restart = cluster.RestartAsync(restarted, "abc");
            while (!restart.IsCompleted) await UseAsync(cluster, used);
            await restart;
        }

        foreach (char name in "abc")
        {
            await cluster[name].LeaveAsync();
            await cluster.StopAsync(name);
            await cluster.PassAsync(2_000);
        }

        cluster.Log.ShouldHaveNoWarnings();
    });

    [Fact]
    public void A_listed_member_that_never_starts_is_logged_as_down_after_15_seconds() => Run("", async cluster =>
    {
        await cluster.StartUntilReadyAsync('a', "ab");
        await cluster.PassAsync(14_000);
        cluster.Log.ShouldHaveNoWarnings();

        await cluster.PassAsync(2_000);

        cluster.Log.GetTexts(LogLevel.Warning).ShouldHaveSingleItem()
            .ShouldStartWith("Member b at b.test:7946 is down, because it is unreachable: connection refused.");
    });

    [Fact]
    public void A_listed_member_that_is_silent_from_the_start_is_logged_as_down_without_that_delay() =>
        Run("", async cluster =>
        {
            cluster.Start("b", "ab", isReady: false);
            cluster.Transport.SetLink(TestCluster.MemberNamed("b"), InProcessLinkState.Silent);

            cluster.Start("a", "ab");
            await cluster.PassAsync(8_000);

            cluster.Log.Events.ShouldContain("3 LinkDown");
        });

    private static void Run(string members, Func<ChangingCluster, Task> test) =>
        ChangingCluster.Run(members, ChangingCluster.Group(), test);

    private static async Task UseAsync(ChangingCluster cluster, char name)
    {
        foreach (CacheKey key in Keys)
        {
            await cluster.SetAsync(name, key, "value");
            (await cluster.GetAsync(name, key)).ShouldBe("value");
        }

        await cluster.PassAsync(150);
    }
}
