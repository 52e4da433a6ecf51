using Pinyon.NearCaching.Leases;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the lease holder's side of a read lease, with explicit times.</summary>
public sealed class HeldLeaseTrackerTests
{
    private const ulong Ring = 1;

    private readonly ReadLeaseCounters _counts = new();
    private readonly HeldLeaseTracker _leases;

    public HeldLeaseTrackerTests() => _leases = new HeldLeaseTracker(_counts);

    [Theory]
    [InlineData(5000, true)]
    [InlineData(5989, true)]
    [InlineData(5990, false)]   // a hundredth less than was granted
    public void A_lease_counts_from_the_request_and_expires_slightly_early(long now, bool isHeld)
    {
        _leases.ApplyGrant(Ring, new ReadLeaseGrant(7, 1000), sentAt: 5000, now: 5900);

        (_leases.GetValidLease(Ring, now) is not null).ShouldBe(isHeld);
    }

    [Fact]
    public void A_lease_granted_for_an_hour_is_capped_at_one_second()
    {
        HeldLease lease = Take(7, sentAt: 5000, milliseconds: 3_600_000).ShouldNotBeNull();

        lease.IsValid(6000).ShouldBeFalse();
    }

    [Theory]
    [InlineData(5332, false)]
    [InlineData(5333, true)]
    public void A_lease_is_due_for_renewal_after_a_third_of_its_duration(long now, bool isDue)
    {
        Take(7, sentAt: 5000);

        _leases.ShouldRequestLease(Ring, now).ShouldBe(isDue);
    }

    [Fact]
    public void A_grant_with_the_same_number_extends_the_existing_lease()
    {
        HeldLease? first = Take(7, sentAt: 5000);

        Take(7, sentAt: 5900).ShouldBeSameAs(first);

        first!.IsValid(6800).ShouldBeTrue();
    }

    [Fact]
    public void A_grant_with_a_new_number_starts_a_new_lease()
    {
        HeldLease first = Take(7, sentAt: 5000).ShouldNotBeNull();

        HeldLease second = Take(8, sentAt: 5100).ShouldNotBeNull();

        second.Id.ShouldNotBe(first.Id);
        _leases.GetValidLease(Ring, 5200).ShouldBeSameAs(second);
    }

    [Fact]
    public void An_outdated_grant_does_not_replace_a_newer_lease()
    {
        HeldLease? second = Take(8, sentAt: 5100);

        Take(7, sentAt: 5000).ShouldBeNull();

        _leases.GetValidLease(Ring, 5200).ShouldBeSameAs(second);
    }

    [Fact]
    public void A_lower_lease_number_is_accepted_once_the_old_lease_has_expired()
    {
        Take(8, sentAt: 5000);

        _leases.ApplyGrant(Ring, new ReadLeaseGrant(7, 1000), sentAt: 6000, now: 6000).ShouldNotBeNull();
    }

    [Fact]
    public void Reordered_replies_do_not_shorten_a_lease()
    {
        HeldLease lease = Take(7, sentAt: 5400).ShouldNotBeNull();

        Take(7, sentAt: 5000);

        lease.IsValid(6300).ShouldBeTrue();
        lease.IsRenewalDue(5700).ShouldBeFalse();
    }

    [Fact]
    public void A_ring_change_invalidates_a_lease_permanently()
    {
        HeldLease first = Take(7, sentAt: 5000).ShouldNotBeNull();

        _leases.GetValidLease(ringChecksum: 2, 5100).ShouldBeNull();
        _leases.ShouldRequestLease(ringChecksum: 2, 5100).ShouldBeTrue();
        _leases.ApplyGrant(ringChecksum: 2, new ReadLeaseGrant(7, 1000), sentAt: 5100, now: 5100);
        Take(7, sentAt: 5200).ShouldNotBeNull().Id.ShouldNotBe(first.Id);
    }

    [Fact]
    public void Only_leases_in_use_are_renewed_by_a_tick_or_counted_as_lost()
    {
        var unused = new HeldLeaseTracker(_counts);
        unused.ApplyGrant(Ring, new ReadLeaseGrant(7, 1000), sentAt: 5000, now: 5000).ShouldNotBeNull();
        Take(7, sentAt: 5000).ShouldNotBeNull().MarkUsed(5001);

        _leases.Tick(Ring, 5332).ShouldBeFalse();
        _leases.Tick(Ring, 5333).ShouldBeTrue();
        _leases.Tick(ringChecksum: 2, 5333).ShouldBeFalse();
        _leases.Tick(Ring, 5990).ShouldBeFalse();
        unused.Tick(Ring, 5333).ShouldBeFalse();
        unused.Tick(Ring, 5990).ShouldBeFalse();
        _counts.Lost.Value.ShouldBe(1);
    }

    [Fact]
    public void A_lease_that_is_unused_for_ten_seconds_is_no_longer_renewed()
    {
        HeldLease lease = Take(7, sentAt: 5000).ShouldNotBeNull();
        lease.MarkUsed(5000);
        Take(7, sentAt: 14_500);

        _leases.Tick(Ring, 14_999).ShouldBeTrue();
        _leases.Tick(Ring, 15_000).ShouldBeFalse();
    }

    private HeldLease? Take(ulong number, long sentAt, long milliseconds = 1000) =>
        _leases.ApplyGrant(Ring, new ReadLeaseGrant(number, milliseconds), sentAt, now: sentAt);
}
