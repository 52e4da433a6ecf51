using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Placement;
using Pinyon.TestKit;
using Pinyon.Views;
using Pinyon.Views.Slots;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests how a lease holder processes any reply of an owner.</summary>
public sealed class NearCacheCoordinatorTests : IAsyncDisposable
{
    private readonly NearCacheCluster _cluster = new();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(1000, 0, 10_000, 989, true)]
    [InlineData(1000, 0, 10_000, 990, false)] // the lease has expired
    [InlineData(1000, 400, 10_000, 399, true)]
    [InlineData(1000, 400, 10_000, 400, false)] // the entry has expired
    [InlineData(1000, 0, 300, 299, true)]
    [InlineData(1000, 0, 300, 300, false)] // the near-cache grant has expired
    [InlineData(1000, 0, 0, 0, false)] // near caching was not granted
    [InlineData(0, 0, 10_000, 0, false)] // no lease was granted
    public void An_entry_is_valid_only_within_its_lease_and_grant_and_time_to_live(
        long leaseTime, long timeToLive, long grantedFor, int elapsed, bool isGood)
    {
        Take(leaseTime, timeToLive, grantedFor, lease: 7);

        _cluster.Advance(elapsed);

        Reads(out _).ShouldBe(isGood);
    }

    [Fact]
    public void The_remaining_time_to_live_counts_from_when_the_request_was_sent()
    {
        Take(leaseTime: 1000, timeToLive: 400, grantedFor: 400, lease: 7, inFlight: 100);

        Reads(out PeerResult copy).ShouldBeTrue();

        copy.TimeToLive.ShouldBe(300);
    }

    [Fact]
    public void The_grant_duration_counts_from_when_the_request_was_sent()
    {
        Take(leaseTime: 1000, timeToLive: 0, grantedFor: 300, lease: 7, inFlight: 100);

        _cluster.Advance(199);
        Reads(out _).ShouldBeTrue();
        _cluster.Advance(1);
        Reads(out _).ShouldBeFalse();
    }

    [Fact]
    public void An_entry_granted_for_an_hour_is_capped_at_ten_seconds()
    {
        Take(leaseTime: 1000, timeToLive: 0, grantedFor: 3_600_000, lease: 7);
        for (int i = 0; i < 11; i++)
        {
            _cluster.Advance(900);
            Take(leaseTime: 1000, timeToLive: 0, grantedFor: 0, lease: 7);
        }

        Reads(out _).ShouldBeTrue();
        _cluster.Advance(100);
        Reads(out _).ShouldBeFalse("its owner forgets who holds it");
    }

    [Fact]
    public void A_reply_needs_a_lease_to_be_near_cached_but_not_the_same_member_list()
    {
        Take(leaseTime: 1000, timeToLive: 0, grantedFor: 10_000, lease: 0);
        Reads(out _).ShouldBeFalse();
        Take(leaseTime: 1000, timeToLive: 0, grantedFor: 10_000, lease: 7, otherRing: 1);
        Reads(out _).ShouldBeTrue();
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_slot_invalidation_ends_only_the_copies_in_its_slots(bool isAffected)
    {
        Take(leaseTime: 1000, timeToLive: 0, grantedFor: 10_000, lease: 7);

        Coordinator.Invalidate([new PeerItem { Detail = new SlotInvalidation(GetSlots(withKey: isAffected)) }]);

        Reads(out _).ShouldBe(!isAffected);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_copy_ends_for_good_when_its_holder_has_seen_another_owner_of_its_slot(bool isAffected)
    {
        Take(leaseTime: 1000, timeToLive: 0, grantedFor: 10_000, lease: 7);
        SlotStates before = View.States;
        var other = new PeerSlots(View.FindLink("c")!.Member, IsUp: true) { Served = GetSlots(withKey: isAffected) };

        await _cluster['b'].Views.PublishStatesAsync(before with { Peers = [other] });
        await _cluster['b'].Views.PublishStatesAsync(before);

        Reads(out _).ShouldBe(!isAffected);
    }

    [Fact]
    public async Task A_copy_ends_when_its_owner_loses_the_slot_without_a_migration()
    {
        await _cluster.SetAsync('a', "one");
        await _cluster.NearCacheAsync('b');

        await _cluster['a'].Views.PublishStatesAsync(_cluster['a'].View.States with { Served = SlotSet.Empty });

        Reads(out _).ShouldBeFalse();
    }

    [Fact]
    public void A_redirected_request_does_not_ask_for_near_caching()
    {
        var header = new PeerHeader(View.Slots.RingChecksum, 0, IsRedirected: true, NotAfter: 0);

        Coordinator.PrepareRequest(View, Owner, ref header).ShouldBe(default);

        (header.Sender, header.RequestsLease).ShouldBe(("", false));
    }

    private NearCacheCoordinator Coordinator => _cluster['b'].GetLocalGroup(PinyonNodeOptions.DefaultGroup).NearCache!;

    private ClusterView View => _cluster['b'].View;

    private MemberLink Owner => View.FindLink("a")!;

    private PeerItem Item => new(_cluster.Key);

    private SlotSet GetSlots(bool withKey) => SlotSet.All.Where(slot => (slot == _cluster.Key.Slot) == withKey);

    private void Take(
        long leaseTime, long timeToLive, long grantedFor, ulong lease, ulong otherRing = 0, double inFlight = 0)
    {
        var header = new PeerHeader(View.Slots.RingChecksum, 0, IsRedirected: false, NotAfter: 0);
        NearCacheRequest sent = Coordinator.PrepareRequest(View, Owner, ref header);
        _cluster.Advance(inFlight);
        var result = new PeerResult(PeerStatus.Found, "v"u8.ToArray(), Version: 1, TimeToLive: timeToLive)
        {
            NearCacheMilliseconds = grantedFor,
        };
        var request = new PeerRequest(PeerOperation.Get, PinyonNodeOptions.DefaultGroup, header, [Item]);
        Coordinator.ProcessReply(
            sent, Owner, request, new PeerReply(header.RingChecksum + otherRing, 0, [result], lease, leaseTime));
    }

    private bool Reads(out PeerResult copy) =>
        Coordinator.TryRead(Owner, _cluster.Key, options: null, streams: false, out copy);
}
