using Pinyon.Testing.InProcess;
using Pinyon.Tests.Diagnostics;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>
/// Tests view changes that throw. A failure before publishing leaves nothing behind, and a failure after publishing
/// skips no step.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class BrokenChangeTests
{
    [Fact]
    public void An_observer_that_throws_after_publication_does_not_interrupt_the_view_change() =>
        PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;
        MemberLink c = before.FindLink("c")!;
        c.GrantedReadLease.GrantOrRenew(world.Node.Time.Now, newNumber: 7);
        world.OnChanged = () => throw new InvalidOperationException("It cannot follow.");

        await world.SetAsync(PublisherWorld.MembersOf("abd"));

        world.Names.ShouldBe("abd");
        c.IsClosed.ShouldBeTrue();
        world.Views.RetiredLinkCount.ShouldBe(1);
        world.Views.IsChanging.ShouldBeFalse();
        world.Node.Counters.MembershipErrors.Value.ShouldBe(0, "the source has done nothing wrong");
        c.GrantedReadLease.GrantOrRenew(world.Node.Time.Now, newNumber: 9).ShouldBe(default, "retired");
    });

    [Fact]
    public void An_observer_that_throws_before_publication_is_retried_and_leaks_no_links() => PublisherWorld.Run(
        async world =>
        {
            int failures = 3;
            world.OnChanging = () =>
            {
                if (failures-- > 0) throw new InvalidOperationException("It is not ready.");
            };

            await world.SetAsync(PublisherWorld.MembersOf("abcd"));
            world.Names.ShouldBe("abc");
            world.Views.IsChanging.ShouldBeFalse();
            await world.PassAsync(TimeSpan.FromSeconds(1.5));
            world.Open.ShouldBe(PublisherWorld.MembersOf("bc"), ignoreOrder: true, "the links to d were closed");

            await world.PassAsync(TimeSpan.FromSeconds(2));
            world.Names.ShouldBe("abcd");
            world.Open.ShouldBe(PublisherWorld.MembersOf("bcd"));
            world.Views.ReadLeases.Count.ShouldBe(3);
        });

    [Fact]
    public void A_failure_to_connect_to_one_member_leaks_no_links_to_the_others() => PublisherWorld.Run(async world =>
    {
        world.Unreachable = "e";

        await world.SetAsync(PublisherWorld.MembersOf("abcde"));
        await world.PassAsync(TimeSpan.FromSeconds(10.5));
        world.Open.ShouldBe(PublisherWorld.MembersOf("bc"));

        world.Unreachable = null;
        await world.PassAsync(TimeSpan.FromSeconds(1));
        world.Names.ShouldBe("abcde");
        world.Views.ReadLeases.Count.ShouldBe(4, "those of the attempts are forgotten");
    });

    [Fact]
    public void A_member_address_change_does_not_rebuild_the_slot_table() => PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;
        before.Slots.Replicas(slot: 7, count: 2);
        Member[] members = PublisherWorld.MembersOf("abc");
        members[1] = new Member("b", "moved.test:7946");

        await world.SetAsync(members);

        ClusterView after = world.Views.Current;
        after.ShouldNotBeSameAs(before);
        long allocated = Allocations.OnThisThread();
        after.Slots.MemberAt(slot: 7, rank: 2).ShouldBe(before.Slots.MemberAt(slot: 7, rank: 2));
        (Allocations.OnThisThread() - allocated).ShouldBeLessThan(1000, "found for the view before");
    });

    [Fact]
    public void Dispose_times_out_and_stops_publishing_if_the_provider_ignores_cancellation()
    {
        PublisherWorld? ended = null;
        ClusterView? last = null;

        PublisherWorld.Run(async world =>
        {
            ended = world;
            last = world.Views.Current;
            world.Source.IgnoresItsToken = true;
            world.Source.ThrowsNext = true;
            world.List.Set(PublisherWorld.MembersOf("abc"));
            await world.PassAsync(TimeSpan.FromSeconds(2)); // the provider is watched again, and ignores the token
            world.Source.Watches.ShouldBe(2);

            await world.Views.DisposeAsync();
            world.Time.Elapsed.ShouldBe(TimeSpan.FromSeconds(7));
            await world.SetAsync(PublisherWorld.MembersOf("abd"));
        });

        ended!.Open.ShouldBeEmpty();
        ended.Views.Current.ShouldBeSameAs(last);
    }

    [Fact]
    public void A_node_whose_logger_throws_still_follows_membership_changes_and_stops()
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, TimeSpan.FromHours(1), async () =>
        {
            var log = new BrokenLog();
            var list = new MutableMembership(PublisherWorld.MembersOf("abc"));
            var source = new ScriptedMembership(list) { Failures = 1 };
            await using var node = new PinyonNode(new PinyonNodeOptions
            {
                Name = "a",
                Membership = source,
                Transport = new InProcessTransport(time),
                MemoryBytes = 16 << 20,
                TimeProvider = time,
                LoggerFactory = log,
            });
            await Task.Delay(TimeSpan.FromSeconds(2), time); // the provider's failure is logged
            CacheKey key = TestCluster.KeysOf(node, "b").First();

            IReadOnlyList<BatchGetResult> found = await node.GetGroup("default").GetManyAsync([key]);
            found[0].Error.ShouldBeNull("what the logger threw about b is no answer");
            list.Set(PublisherWorld.MembersOf("ad"));
            await Task.Delay(TimeSpan.FromSeconds(2), time); // the periodic health check logs its findings

            node.Members.Select(member => member.Name).ShouldBe(["a", "d"]);
            node.Views.IsChanging.ShouldBeFalse();
            node.Views.RetiredLinkCount.ShouldBe(2);
            log.Calls.ShouldBeGreaterThan(3);
        });
    }
}
