using Pinyon.Messages;
using Pinyon.Reports;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Replication;
using static Pinyon.Tests.Groups.Deployment;

namespace Pinyon.Tests.Groups;

/// <summary>Deploys changes of groups one node at a time, while a client checks every request.</summary>
public sealed class RollingChangeTests
{
    private const string Members = "abcd";

    // A null version does not declare the group.
    private static readonly Dictionary<string, GroupOptions?> Versions = new(StringComparer.Ordinal)
    {
        ["none"] = null,
        ["default"] = UsersWith(),
        ["plain"] = UsersWith(group =>
        {
            group.ReplicaCount = 0;
            group.NearCacheMinReadsPerSecond = 0;
        }),
        ["one replica"] = UsersWith(group => group.ReplicaCount = 1),
        ["two replicas"] = UsersWith(group => group.ReplicaCount = 2),
        ["loader"] = UsersWith(group => group.Loader = (_, _, _) => ValueTask.FromResult(LoadResult.NotFound)),
        ["tuned"] = UsersWith(group =>
        {
            group.TimeToLive = TimeSpan.FromHours(2);
            group.TimeToIdle = TimeSpan.FromHours(1);
            group.EnableNearCache = false;
            group.Eviction = EvictionPolicyKind.Lru;
        }),
    };

    [Theory]
    [InlineData("none", "plain")]
    [InlineData("none", "one replica")]
    [InlineData("none", "loader")]
    [InlineData("plain", "loader")]
    [InlineData("loader", "default")]
    [InlineData("plain", "tuned")]
    [InlineData("plain", "one replica")]
    [InlineData("two replicas", "one replica")]
    [InlineData("two replicas", "plain")]
    [Trait("Tier", "integration")]
    public void Deploying_and_rolling_back_settings_fails_no_request_and_loses_no_write(string before, string after) =>
        Run(Versions[before], async (cluster, client) =>
        {
            foreach (char name in Members) await DeployAsync(cluster, client, name, Versions[after]);
            foreach (char name in Members) await DeployAsync(cluster, client, name, Versions[before]);
        });

    [Theory]
    [InlineData("one replica", "plain", 'a')]
    [InlineData("one replica", "plain", 'b')]
    [InlineData("plain", "one replica", 'a')]
    [InlineData("plain", "two replicas", 'b')]
    [InlineData("two replicas", "one replica", 'a')]
    [InlineData("two replicas", "none", 'a')]
    [InlineData("none", "one replica", 'b')]
    [Trait("Tier", "integration")]
    public void A_crash_while_one_node_has_different_settings_exposes_no_stale_value(
        string others, string onlyA, char killed) =>
        Run(Versions[others], async (cluster, client) =>
        {
            await DeployAsync(cluster, client, 'a', Versions[onlyA]);
            for (int i = 0; i < 600; i++) await client.StepAsync(Declaring(cluster, Members));
            string survivors = Members.Replace($"{killed}", "", StringComparison.Ordinal);

            await cluster.StopAsync(killed);

            foreach (CacheGroup group in Declaring(cluster, survivors)) await client.CountMissingAsync(group);
            await cluster.ChangeAsync(survivors);
            await cluster.PassAsync(2_000);
            foreach (CacheGroup group in Declaring(cluster, survivors)) await client.CountMissingAsync(group);
        });

    [Fact]
    public void Killing_the_one_node_configured_without_replicas_loses_nothing() =>
        Run(Versions["one replica"], async (cluster, client) =>
        {
            await DeployAsync(cluster, client, 'a', Versions["plain"]);
            for (int i = 0; i < 600; i++) await client.StepAsync(Declaring(cluster, Members));

            await cluster.StopAsync('a');

            (await client.CountMissingAsync(cluster.UsersOn('b'))).ShouldBe(0);
        });

    [Fact]
    public async Task A_node_that_is_not_a_replica_by_its_own_settings_refuses_replication()
    {
        await using var cluster = new ReplicaCluster(ChangingCluster.Group(replicas: 0));
        var item = new PeerItem(cluster.Key, "old"u8.ToArray()) { State = new PeerEntryState(Version: 7) };
        PeerRequest request = cluster.RequestOf(cluster.Replica, item);

        PeerReply reply = await cluster[cluster.Replica].Handler.HandleAsync(
            request, TestContext.Current.CancellationToken);

        reply.Results[0].Status.ShouldBe(PeerStatus.Refused);
    }

    [Fact]
    public void Group_settings_that_differ_between_nodes_are_reported_until_they_match() =>
        Run(Versions["one replica"], async (cluster, _) =>
        {
            cluster['b'].FindProblem(HealthProblem.Groups).ShouldBeNull();

            await cluster.RestartAsync('a', Members, UsersWith(group =>
            {
                group.ReplicaCount = 0;
                group.TimeToLive = TimeSpan.FromMinutes(5);
            }));

            string problem = cluster['b'].FindProblem(HealthProblem.Groups).ShouldNotBeNull();
            problem.ShouldContain(
                "'users' has different settings on a: ReplicaCount is 1 here and 0 there; TimeToLive");
            cluster['a'].FindProblem(HealthProblem.Groups)
                .ShouldNotBeNull().ShouldContain("TimeToLive is 5m here and not set there");
            cluster.Log.Texts.ShouldContain(text => text.Contains(problem));

            // The difference is worth a warning only when it outlasts a rolling change.
            cluster.Log.Texts.ShouldNotContain(text => text.Contains("do not match"));
            await cluster.PassAsync(181_000);
            cluster.Log.Texts.ShouldContain(text => text.Contains("do not match") && text.Contains(problem));

            await cluster.RestartAsync('a', Members, Versions["one replica"]!);

            Members.ShouldAllBe(name => cluster[name].FindProblem(HealthProblem.Groups) == null);
        });

    private static void Run(GroupOptions? first, Func<ChangingCluster, CheckedClient, Task> test) =>
        ChangingCluster.Run(Members, first ?? ChangingCluster.Group(), async cluster =>
        {
            var client = new CheckedClient(seed: 1);
            if (first is not null)
            {
                foreach (CacheKey key in CheckedClient.Keys) await client.SetAsync(cluster.UsersOn('a'), key);
            }

            await test(cluster, client);
        });

    private static CacheGroup[] Declaring(ChangingCluster cluster, IEnumerable<char> names) =>
        [.. names.Select(name => cluster[name].Api.Groups.Find(Users)).OfType<CacheGroup>()];

    // Restarts one node while the client uses the others, and then checks all keys. The node is down during the first
    // steps, which therefore include the requests that involve every member.
    private static async Task DeployAsync(ChangingCluster cluster, CheckedClient client, char name, GroupOptions? group)
    {
        CacheGroup[] others = Declaring(cluster, Members.Where(other => other != name));
        Task restart = cluster.RestartAsync(name, Members, group is null ? [] : [group]);
        for (int step = 0; !restart.IsCompleted && others.Length > 0; step++)
        {
            await client.StepAsync(others);
            if (step < 20) await others[0].CountAsync();
            if (step < 20 && step % 3 == 0) await client.InvalidateAsync(others[^1]);
            await cluster.PassAsync(20);
        }

        await restart;
        if (Declaring(cluster, Members) is not [var any, ..] all) return;
        await client.VerifyAsync(any);
        await client.InvalidateAsync(any);
        for (int i = 0; i < 100; i++) await client.StepAsync(all);
    }
}
