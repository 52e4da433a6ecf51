using System.Runtime.CompilerServices;
using Pinyon.Placement;
using Pinyon.TestKit;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests how membership snapshots become cluster views, and how links are opened and closed.</summary>
public sealed class ViewPublisherTests
{
    [Fact]
    public void The_observer_is_notified_before_and_after_a_new_view_is_published() =>
        PublisherWorld.Run(async world =>
        {
            ulong before = world.Views.Current.RingChecksum;

            await world.SetAsync(PublisherWorld.MembersOf("abcd"));

            world.Names.ShouldBe("abcd");
            world.Notifications.ShouldBe([("changing", before), ("changed", world.Views.Current.RingChecksum)]);
        });

    [Fact]
    public void A_snapshot_with_the_same_members_publishes_no_new_view() => PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;

        await world.SetAsync(PublisherWorld.MembersOf("cba"));

        world.Views.Current.ShouldBeSameAs(before);
        world.Notifications.ShouldBeEmpty();
    });

    [Fact]
    public void A_snapshot_that_arrives_after_a_newer_snapshot_is_ignored() => PublisherWorld.Run(async world =>
    {
        var delivery = new TaskCompletionSource();
        world.Source.Delivery = delivery.Task;
        await world.SetAsync(PublisherWorld.MembersOf("a"));
        await world.SetAsync(PublisherWorld.MembersOf("abcd"));
        await world.Views.RefreshAsync();
        ClusterView newest = world.Views.Current;

        delivery.SetResult();
        await world.PassAsync(TimeSpan.FromMilliseconds(1));

        world.Views.Current.ShouldBeSameAs(newest);
    });

    [Fact]
    public void A_suspect_member_shows_in_the_snapshot_without_changing_the_view() => PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;
        Member[] members = PublisherWorld.MembersOf("abc");
        members[1] = members[1] with { State = MemberState.Suspect };

        await world.SetAsync(members);

        world.Views.Snapshot.Members[1].State.ShouldBe(MemberState.Suspect);
        world.Views.Current.ShouldBeSameAs(before);
        world.Notifications.ShouldBeEmpty();
    });

    [Fact]
    public void A_view_change_reuses_the_links_of_the_remaining_members() => PublisherWorld.Run(async world =>
    {
        MemberLink b = world.Views.Current.FindLink("b")!;

        await world.SetAsync(PublisherWorld.MembersOf("abd"));

        world.Views.Current.FindLink("b").ShouldBeSameAs(b);
        world.Views.Current.FindLink("c").ShouldBeNull();
        world.Views.Current.FindLink("d").ShouldNotBeNull();
        b.IsClosed.ShouldBeFalse();
    });

    [Theory]
    [InlineData("b.test:7946", 7, false)]
    [InlineData("moved.test:7946", 0, false)]
    [InlineData("b.test:7946", 0, true)]
    public void A_link_is_replaced_when_the_run_ID_or_address_of_its_member_changes(
        string address, ulong runId, bool isSame) =>
        PublisherWorld.Run(async world =>
        {
            MemberLink before = world.Views.Current.FindLink("b")!;
            Member[] members = PublisherWorld.MembersOf("abc");
            members[1] = new Member("b", address) { RunId = runId, Zone = "north" };

            await world.SetAsync(members);

            MemberLink after = world.Views.Current.FindLink("b")!;
            ReferenceEquals(before, after).ShouldBe(isSame);
            before.IsClosed.ShouldBe(!isSame);
            world.Views.RetiredLinkCount.ShouldBe(isSame ? 0 : 1);
        });

    [Fact]
    public void Connections_to_a_departed_member_close_after_the_request_timeout() => PublisherWorld.Run(async world =>
    {
        MemberLink left = world.Views.Current.FindLink("c")!;

        await world.SetAsync(PublisherWorld.MembersOf("ab"));

        left.IsClosed.ShouldBeTrue("nothing is begun on it");
        await world.PassAsync(PublisherWorld.RequestTimeout - TimeSpan.FromMilliseconds(2));
        world.Open.ShouldContain(left.Member, "its connections serve requests of the old view");
        await world.PassAsync(TimeSpan.FromMilliseconds(2));
        world.Open.ShouldBe(PublisherWorld.MembersOf("b"));
        world.Views.RetiredLinkCount.ShouldBe(0);
    });

    [Fact]
    public void Connections_to_a_departed_member_close_within_a_minute_despite_long_timeouts() => PublisherWorld.Run(
        async world =>
        {
            await world.SetAsync(PublisherWorld.MembersOf("ab"));

            await world.PassAsync(TimeSpan.FromMinutes(1));

            world.Open.ShouldBe(PublisherWorld.MembersOf("b"));
        },
        requestTimeout: TimeSpan.FromDays(2));

    [Fact]
    public void A_node_missing_from_the_snapshot_keeps_its_slots_and_links_to_all_owners() =>
        PublisherWorld.Run(async world =>
        {
            ClusterView before = world.Views.Current;
            await world.SetAsync(PublisherWorld.MembersOf("bc"));

            ClusterView view = world.Views.Current;
            view.Self.Name.ShouldBe("a");
            Enumerable.Range(0, 16_384).ShouldAllBe(slot => view.IsServing(slot) == before.IsServing(slot)
                && !view.IsAssignedOwner(slot) && view.GetOwnerLink(slot) != null);
        });

    [Fact]
    public void A_snapshot_without_slot_owners_leaves_the_last_view_in_place() => PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;

        await world.SetAsync(
            [.. PublisherWorld.MembersOf("abc").Select(member => member with { State = MemberState.Dead })]);

        world.Views.Current.ShouldBeSameAs(before);
        world.Views.Snapshot.Members.ShouldAllBe(member => member.State == MemberState.Dead);
    });

    [Theory]
    [InlineData(MemberState.Suspect, "abc")]
    [InlineData(MemberState.Dead, "ac")]
    [InlineData(MemberState.Left, "ac")]
    public void The_state_of_a_member_decides_whether_it_keeps_its_slots(MemberState state, string owners) =>
        PublisherWorld.Run(async world =>
        {
            ulong ring = world.Views.Current.RingChecksum;
            Member[] members = PublisherWorld.MembersOf("abc");
            members[1] = members[1] with { State = state };

            await world.SetAsync(members);

            world.Names.ShouldBe(owners);
            (world.Views.Current.RingChecksum == ring).ShouldBe(owners.Length == 3);
            world.Views.Snapshot.Members.Length.ShouldBe(3, "the state from the provider is retained");
        });

    [Fact]
    public void A_membership_provider_failure_is_counted_and_retried_after_a_second() =>
        PublisherWorld.Run(async world =>
        {
            world.Source.Failures = 2;
            await EndWatchAsync(world);
            ClusterView before = world.Views.Current;
            int watches = world.Source.Watches;

            await world.PassAsync(TimeSpan.FromMilliseconds(998));
            world.Source.Watches.ShouldBe(watches);
            world.Views.Current.ShouldBeSameAs(before);
            world.Node.Counters.MembershipErrors.Value.ShouldBe(1);
            world.Views.LastMembershipError.ShouldBeOfType<InvalidOperationException>();

            world.List.Set(PublisherWorld.MembersOf("ab"));
            await world.PassAsync(TimeSpan.FromSeconds(2.1));
            world.Source.Watches.ShouldBe(watches + 3);
            world.Node.Counters.MembershipErrors.Value.ShouldBe(3);
            world.Names.ShouldBe("ab");

            // Makes the provider throw at its next snapshot.
            static async Task EndWatchAsync(PublisherWorld world)
            {
                world.Source.ThrowsNext = true;
                world.List.Set(PublisherWorld.MembersOf("abc"));
                await world.PassAsync(TimeSpan.FromMilliseconds(1));
            }
        });

    [Fact]
    public void A_membership_provider_that_yields_null_is_reported_and_retried() => PublisherWorld.Run(async world =>
    {
        world.Source.NextIsNull = true;
        await world.SetAsync(PublisherWorld.MembersOf("ab"));
        world.Views.LastMembershipError.ShouldNotBeNull().Message
            .ShouldBe("The membership provider returned null from WatchAsync.");
        world.Names.ShouldBe("abc");

        await world.PassAsync(TimeSpan.FromSeconds(1.1));

        world.Names.ShouldBe("ab");
    });

    [Fact]
    public void Dispose_closes_both_active_and_retired_links()
    {
        PublisherWorld? ended = null;

        PublisherWorld.Run(async world =>
        {
            ended = world;
            await world.SetAsync(PublisherWorld.MembersOf("abd"));
            world.Open.Count.ShouldBe(3);
        });

        ended!.Open.ShouldBeEmpty();
    }

    [Fact]
    public void Repeated_joins_and_leaves_leak_no_links_or_leases_or_timers_or_views() =>
        PublisherWorld.Run(async world =>
        {
            List<WeakReference> views = [];
            for (int round = 0; round < Tier.Size(usual: 150, full: 1000); round++)
            {
                var joiner = new Member($"joiner-{round % 70}", "d.test:7946") { RunId = (ulong)round };
                await world.SetAsync([.. PublisherWorld.MembersOf("abc"), joiner]);
                views.Add(JoinedBy(world, joiner.Name, fresh: (ulong)round + 1));
                await world.SetAsync(PublisherWorld.MembersOf("abc"));
            }

            await world.PassAsync(PublisherWorld.RequestTimeout);
            world.Views.ReadLeases.Add("next");

            world.Open.ShouldBe(PublisherWorld.MembersOf("bc"), ignoreOrder: true);
            world.Views.RetiredLinkCount.ShouldBe(0);
            world.Views.ReadLeases.Count.ShouldBe(3, "b, c and the next one");
            world.Time.PendingTimers.ShouldBeLessThanOrEqualTo(1, "no round left a timer");
            GC.Collect();
            views.Count(view => view.IsAlive)
                .ShouldBeLessThanOrEqualTo(2, "a view holds its links and 128 KB of slots");
        });

    [Fact]
    public void A_slot_owner_that_repeatedly_joins_and_leaves_keeps_only_one_link() => PublisherWorld.Run(async world =>
    {
        var none = new SlotStates(SlotSet.Empty, SlotSet.Empty);
        var owner = new PeerSlots(new Member("d", "d.test:7946"), IsUp: true) { Served = SlotSet.All };
        await world.Views.PublishStatesAsync(none with { Peers = [owner] });
        for (int round = 0; round < 1000; round++)
        {
            await world.SetAsync([.. PublisherWorld.MembersOf("abc"), new Member("d", $"d{round}.test:7946")]);
            await world.SetAsync(PublisherWorld.MembersOf("abc"));
        }

        await world.PassAsync(PublisherWorld.RequestTimeout);

        world.Open.Count(member => member.Name == "d").ShouldBe(1);
        await world.Views.PublishStatesAsync(none);
        await world.PassAsync(PublisherWorld.RequestTimeout);
        world.Views.RetiredLinkCount.ShouldBe(0, "it has no slots any more");
    });

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference JoinedBy(PublisherWorld world, string joiner, ulong fresh)
    {
        world.Views.Current.FindLink(joiner)!.GrantedReadLease.GrantOrRenew(world.Node.Time.Now, fresh);
        return new WeakReference(world.Views.Current);
    }
}
