using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Cluster;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Diagnostics;

/// <summary>Tests the log events about a node's members.</summary>
public sealed class NodeLogTests
{
    private const string Unanswered = "Calls to other members failed or timed out: ";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_link_failure_and_its_recovery_are_each_logged_once()
    {
        var log = new FakeLogCollector();
        await using var cluster = new TestCluster { LoggerFactory = log.CreateFactory() };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];

        VirtualTimeContext.Run(cluster.Time, TimeSpan.FromMinutes(1), async () =>
        {
            PinyonNode node = cluster.Start("a", members);
            CacheKey key = TestCluster.KeysOf(node, "b").First();
            await node.GetGroup("default").GetAsync(key, Token);
            await node.GetGroup("default").GetAsync(key, Token);
            cluster.Start("b", members);
            (await node.View.FindLink("b")!.AnswersNowAsync()).ShouldBeTrue();
            await node.GetGroup("default").GetAsync(key, Token);
        });

        log.Events.Where(name => !name.Contains("Migration"))
            .ShouldBe(["7 GroupMemory", "3 LinkDown", "7 GroupMemory", "2 LinkOpened"]);
        log.Texts[0].ShouldMatch(@"^Group default is guaranteed [\d.]+MB\.$");
        log.Texts.ShouldContain(text => text.StartsWith("Member b at b.test:7946 is down, because it ")
            && text.EndsWith(". Another member (its fallback node) serves its keys until it returns. If this persists, "
                + "check that member and the network."));
    }

    [Fact]
    public async Task Members_that_join_or_depart_are_logged()
    {
        var log = new FakeLogCollector();
        Member[] both = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        var membership = new MutableMembership(both);
        var transport = new InProcessTransport(TimeProvider.System);
        await using var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = "a",
            Membership = membership,
            Transport = transport,
            MemoryBytes = 16 << 20,
            LoggerFactory = log.CreateFactory(),
        });

        membership.Set([both[0], both[1] with { State = MemberState.Suspect }]);
        await node.Views.RefreshAsync();
        membership.Set([both[0], TestCluster.MemberNamed("c")]);
        string came = await log.WaitForEventAsync("1 MembersJoined");
        string left = await log.WaitForEventAsync("8 MembersLeft");

        came.ShouldMatch("Ring [0-9a-f]{16}, members: 2");
        came.ShouldStartWith("Joined: c. ", customMessage: "and not the suspect");
        left.ShouldStartWith("Departed: b. ");
    }

    [Theory]
    [InlineData(2)]
    [InlineData(1)]
    public async Task A_restart_or_weight_change_is_not_logged_as_a_departure(int weight)
    {
        var log = new FakeLogCollector();
        Member other = TestCluster.MemberNamed("b") with { RunId = 1 };
        var membership = new MutableMembership([TestCluster.MemberNamed("a"), other, TestCluster.MemberNamed("c")]);
        await using var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = "a",
            Membership = membership,
            Transport = new InProcessTransport(TimeProvider.System),
            MemoryBytes = 16 << 20,
            LoggerFactory = log.CreateFactory(),
        });

        membership.Set([new Member("a", "a.test:7946", weight), other with { RunId = 2 }]);

        (await log.WaitForEventAsync("1 MembersJoined")).ShouldStartWith("Joined: b. ");
        (await log.WaitForEventAsync("8 MembersLeft")).ShouldStartWith("Departed: c. ");
    }

    [Fact]
    public void An_unanswered_request_is_logged_once_within_two_seconds() =>
        ChangingCluster.Run("ab", ChangingCluster.Group(), async cluster =>
        {
            await cluster.PassAsync(1_000);
            await cluster.StopAsync('b');

            await cluster.GetAsync('a', ChangingCluster.KeyOf(("ab", 'b')));
            await cluster.PassAsync(2_000);

            cluster.Log.Texts.Where(text => text.StartsWith(Unanswered, StringComparison.Ordinal))
                .ShouldHaveSingleItem().ShouldStartWith($"{Unanswered}1. ");
        });

    [Fact]
    public async Task A_recurring_problem_is_logged_once_a_minute_with_a_count()
    {
        var log = new FakeLogCollector();
        await using var cluster = new TestCluster { LoggerFactory = log.CreateFactory() };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b")];
        PinyonNode node = cluster.Start("a", members);
        cluster.Start("b", members);
        cluster.Transport.BeforeDelivery = (_, _) => throw new IOException("no answer");
        CacheKey key = TestCluster.KeysOf(node, "b").First();

        for (int second = 0; second < 62; second++)
        {
            await Should.ThrowAsync<CacheException>(async () => await node.GetGroup("default").GetAsync(key, Token));
            PassASecond(cluster);
        }

        log.Texts.Where(text => text.StartsWith(Unanswered, StringComparison.Ordinal))
            .Select(text => text.Split('.')[0])
            .ShouldBe([$"{Unanswered}1", $"{Unanswered}60"]);
    }

    [Theory]
    [InlineData("a", "b")] // the caller
    [InlineData("b", "a")] // the callee
    public async Task A_ring_mismatch_that_lasts_over_ten_seconds_is_logged_and_reported(string name, string other)
    {
        var log = new FakeLogCollector();
        await using var cluster = new TestCluster { LoggerFactory = log.CreateFactory() };
        Member[] members = [TestCluster.MemberNamed("a"), TestCluster.MemberNamed("b"), TestCluster.MemberNamed("c")];
        PinyonNode node = cluster.Start(name, name == "a" ? members[..2] : members);
        cluster.Start(other, other == "a" ? members[..2] : members);
        CacheGroup asking = cluster["a"].GetGroup("default");
        CacheKey key = TestCluster.KeysOf(cluster["a"], "b").First(key => cluster["b"].GetOwner(key).Name == "b");

        for (int second = 0; second < 9; second++) await SendAsync();
        node.HasRingMismatch.ShouldBeFalse();
        log.Events.ShouldNotContain("10 RingMismatch");
        for (int second = 0; second < 5; second++) await SendAsync();
        node.HasRingMismatch.ShouldBeTrue();
        log.Events.Count(each => each == "10 RingMismatch").ShouldBe(2);   // both nodes log here

        // The lists still differ, so any message in the background would show the mismatch again.
        foreach (Member member in members) cluster.Transport.SetLink(member, InProcessLinkState.Refused);
        for (int second = 0; second < 25; second++) PassASecond(cluster);
        node.HasRingMismatch.ShouldBeFalse();

        async Task SendAsync()
        {
            await asking.GetIfPresentAsync(key, Token);
            PassASecond(cluster);
        }
    }

    [Fact]
    public void Ring_mismatches_across_successive_view_changes_are_not_persistent()
    {
        var disagreement = new Pinyon.Diagnostics.RingMismatchDetector();

        for (uint change = 1; change < 10; change++)
        {
            disagreement.Record(change, sawMismatch: true, now: change * 4_000);
        }

        disagreement.IsPersistent.ShouldBeFalse();
    }

    [Fact]
    public void Brief_ring_mismatches_every_few_seconds_are_not_persistent()
    {
        var disagreement = new Pinyon.Diagnostics.RingMismatchDetector();

        for (int second = 1; second <= 20; second++)
        {
            disagreement.Record(1, sawMismatch: second % 6 == 0, second * 1_000);
        }

        disagreement.IsPersistent.ShouldBeFalse();
    }

    private static void PassASecond(TestCluster cluster)
    {
        for (int tick = 0; tick < 10; tick++) cluster.Time.Advance(TimeSpan.FromMilliseconds(100));
    }
}
