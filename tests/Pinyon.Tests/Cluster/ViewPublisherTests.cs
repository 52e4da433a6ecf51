using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Routing;
using Pinyon.TestKit;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests how membership snapshots become cluster views, and how links are opened and closed.</summary>
public sealed class ViewPublisherTests
{
    [Fact]
    public void Snapshot_WithOtherMembers_IsPublishedBetweenTheTwoCallsOfTheObserver() =>
        PublisherWorld.Run(async world =>
        {
            ulong before = world.Views.Current.RingChecksum;

            await world.SetAsync(PublisherWorld.MembersOf("abcd"));

            world.Names.ShouldBe("abcd");
            world.Notifications.ShouldBe([("changing", before), ("changed", world.Views.Current.RingChecksum)]);
        });

    [Fact]
    public void Snapshot_WithTheSameMembers_ChangesNothing() => PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;

        await world.SetAsync(PublisherWorld.MembersOf("cba"));

        world.Views.Current.ShouldBeSameAs(before);
        world.Notifications.ShouldBeEmpty();
    });

    [Fact]
    public void Snapshot_ThatArrivesAfterANewerOneWasFollowed_ChangesNothing() => PublisherWorld.Run(async world =>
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
    public void Member_ThatIsSuspected_IsShownSoAndChangesNothing() => PublisherWorld.Run(async world =>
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
    public void Links_OfMembersThatStay_AreTheSame() => PublisherWorld.Run(async world =>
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
    public void Link_OfAMemberWithAnotherRunIdOrAddress_IsReplaced(string address, ulong runId, bool isSame) =>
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
    public void Link_OfAMemberThatLeft_IsClosedWhenNoRequestCanBeInFlight() => PublisherWorld.Run(async world =>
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
    public void Link_OfAMemberThatLeft_WithRequestsOfDays_IsClosedAfterAMinute() => PublisherWorld.Run(
        async world =>
        {
            await world.SetAsync(PublisherWorld.MembersOf("ab"));

            await world.PassAsync(TimeSpan.FromMinutes(1));

            world.Open.ShouldBe(PublisherWorld.MembersOf("b"));
        },
        requestTimeout: TimeSpan.FromDays(2));

    [Fact]
    public void Snapshot_WithoutThisNode_RetainsItsSlotsAndLinksToAllMembers() => PublisherWorld.Run(async world =>
    {
        ClusterView before = world.Views.Current;
        await world.SetAsync(PublisherWorld.MembersOf("bc"));

        ClusterView view = world.Views.Current;
        view.Self.Name.ShouldBe("a");
        Enumerable.Range(0, 16_384).ShouldAllBe(slot => view.IsServing(slot) == before.IsServing(slot)
            && !view.IsAssignedOwner(slot) && view.GetOwnerLink(slot) != null);
    });

    [Fact]
    public void Snapshot_InWhichNobodyOwnsSlots_LeavesTheLastView() => PublisherWorld.Run(async world =>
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
    public void Member_InAnotherState_KeepsItsSlotsOrLosesThem(MemberState state, string owners) =>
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
    public void Provider_ThatThrows_IsCountedAndRetriedASecondLater() => PublisherWorld.Run(async world =>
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
    public void Provider_ThatYieldsNull_CountsAsFailedAndIsRetried() => PublisherWorld.Run(async world =>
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
    public void Dispose_WithActiveAndRetiredLinks_ClosesBoth()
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
    public void AThousandJoinsAndLeaves_LeaveNothingBehind() => PublisherWorld.Run(async world =>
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
        views.Count(view => view.IsAlive).ShouldBeLessThanOrEqualTo(2, "a view holds its links and 128 KB of slots");
    });

    [Fact]
    public void Member_ThatHasSlotsAndLeavesAThousandTimes_KeepsOneLink() => PublisherWorld.Run(async world =>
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
        world.Views.Current.FindLink(joiner)!.GrantedLease.GrantOrRenew(world.Node.Time.Now, fresh);
        return new WeakReference(world.Views.Current);
    }
}
