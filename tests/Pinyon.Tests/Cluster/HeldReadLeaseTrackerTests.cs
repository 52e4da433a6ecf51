using Pinyon.ReadLeases;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the lease holder's side of a read lease, with explicit times.</summary>
public sealed class HeldReadLeaseTrackerTests
{
    private readonly ReadLeaseCounters _counts = new();
    private readonly HeldReadLeaseTracker _leases;

    public HeldReadLeaseTrackerTests() => _leases = new HeldReadLeaseTracker(_counts);

    [Theory]
    [InlineData(5000, true)]
    [InlineData(5989, true)]
    [InlineData(5990, false)]   // a hundredth less than was granted
    public void A_lease_counts_from_the_request_and_expires_slightly_early(long now, bool isHeld)
    {
        _leases.ApplyGrant(new ReadLeaseGrant(7, 1000), sentAt: 5000, now: 5900);

        (_leases.GetValidLease(now) is not null).ShouldBe(isHeld);
    }

    [Fact]
    public void A_lease_granted_for_an_hour_is_capped_at_one_second()
    {
        HeldReadLease lease = Take(7, sentAt: 5000, milliseconds: 3_600_000).ShouldNotBeNull();

        lease.IsValid(6000).ShouldBeFalse();
    }

    [Theory]
    [InlineData(5323, false)]
    [InlineData(5324, true)]
    public void A_lease_is_due_for_renewal_after_a_third_of_its_duration(long now, bool isDue)
    {
        Take(7, sentAt: 5000);

        _leases.ShouldRequestLease(now).ShouldBe(isDue);
    }

    [Fact]
    public void A_grant_with_the_same_number_extends_the_existing_lease()
    {
        HeldReadLease? first = Take(7, sentAt: 5000);

        Take(7, sentAt: 5900).ShouldBeSameAs(first);

        first!.IsValid(6800).ShouldBeTrue();
    }

    [Fact]
    public void A_grant_with_a_new_number_starts_a_new_lease()
    {
        HeldReadLease first = Take(7, sentAt: 5000).ShouldNotBeNull();

        HeldReadLease second = Take(8, sentAt: 5100).ShouldNotBeNull();

        second.Id.ShouldNotBe(first.Id);
        _leases.GetValidLease(5200).ShouldBeSameAs(second);
    }

    [Fact]
    public void An_outdated_grant_does_not_replace_a_newer_lease()
    {
        HeldReadLease? second = Take(8, sentAt: 5100);

        Take(7, sentAt: 5000).ShouldBeNull();

        _leases.GetValidLease(5200).ShouldBeSameAs(second);
    }

    [Fact]
    public void A_lower_lease_number_is_accepted_once_the_old_lease_has_expired()
    {
        Take(8, sentAt: 5000);

        _leases.ApplyGrant(new ReadLeaseGrant(7, 1000), sentAt: 6000, now: 6000).ShouldNotBeNull();
    }

    [Fact]
    public void Reordered_replies_do_not_shorten_a_lease()
    {
        HeldReadLease lease = Take(7, sentAt: 5400).ShouldNotBeNull();

        Take(7, sentAt: 5000);

        lease.IsValid(6300).ShouldBeTrue();
        _leases.ShouldRequestLease(5700).ShouldBeFalse();
    }

    [Fact]
    public void An_expired_lease_resumes_with_a_grant_of_the_same_number()
    {
        HeldReadLease first = Take(7, sentAt: 5000).ShouldNotBeNull();
        _leases.Tick(7000);

        Take(7, sentAt: 8000).ShouldBeSameAs(first);
    }

    [Fact]
    public void Only_leases_in_use_are_renewed_by_a_tick_or_counted_as_lost()
    {
        var unused = new HeldReadLeaseTracker(_counts);
        unused.ApplyGrant(new ReadLeaseGrant(7, 1000), sentAt: 5000, now: 5000).ShouldNotBeNull();
        Take(7, sentAt: 5000).ShouldNotBeNull().MarkUsed(5001);

        _leases.Tick(5569).ShouldBeFalse();
        _leases.Tick(5570).ShouldBeTrue();
        _leases.Tick(5990).ShouldBeFalse();
        _leases.Tick(6090).ShouldBeFalse();
        unused.Tick(5570).ShouldBeFalse();
        unused.Tick(5990).ShouldBeFalse();
        _counts.Lost.Value.ShouldBe(1);
    }

    [Fact]
    public void A_lease_that_is_unused_for_six_seconds_is_no_longer_renewed()
    {
        HeldReadLease lease = Take(7, sentAt: 5000).ShouldNotBeNull();
        lease.MarkUsed(5000);
        Take(7, sentAt: 10_400);

        _leases.Tick(10_999).ShouldBeTrue();
        _leases.Tick(11_000).ShouldBeFalse();
    }

    private HeldReadLease? Take(ulong number, long sentAt, long milliseconds = 1000) =>
        _leases.ApplyGrant(new ReadLeaseGrant(number, milliseconds), sentAt, now: sentAt);
}
