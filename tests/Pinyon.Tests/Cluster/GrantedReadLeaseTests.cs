using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the owner's side of a read lease, with explicit times.</summary>
public sealed class GrantedReadLeaseTests
{
    private readonly GrantedReadLease _lease = new("b", index: 0);

    [Theory]
    [InlineData(true, 7UL)]
    [InlineData(false, 8UL)]
    [InlineData(null, 8UL)]
    public void An_expired_lease_resumes_only_if_all_invalidations_are_confirmed(bool? isConfirmed, ulong number)
    {
        _lease.GrantOrRenew(now: 5000, newNumber: 7);
        _lease.TryBeginInvalidation(now: 6001).ShouldBeTrue();
        if (isConfirmed is { } outcome) _lease.EndInvalidation(outcome);

        _lease.GrantOrRenew(now: 6001, newNumber: 8).Number.ShouldBe(number);
    }

    [Fact]
    public void A_renewal_that_has_read_the_time_before_an_unawaited_invalidation_gets_a_new_number()
    {
        _lease.GrantOrRenew(now: 5000, newNumber: 7);
        _lease.TryBeginInvalidation(now: 6005);

        _lease.GrantOrRenew(now: 6000, newNumber: 8).Number.ShouldBe(8UL);
    }

    [Theory]
    [InlineData(900, true)]
    [InlineData(1100, false)]
    public void A_reply_has_no_lease_if_a_write_has_found_it_expired_since_the_read(int stall, bool hasLease)
    {
        var time = new ManualTimeProvider();
        var clock = new MonotonicTime(time);
        var grantor = new ReadLeaseGrantor(new HybridClock(time), clock);
        PeerRequest request = PeerRequest.CreatePing(0) with { Header = new PeerHeader { RequestsLease = true } };

        ulong number = grantor.BeginRequest(_lease, request);
        time.Advance(TimeSpan.FromMilliseconds(stall));
        _lease.TryBeginInvalidation(clock.Now);

        (grantor.EndRequest(_lease, request, number).Number != 0).ShouldBe(hasLease);
    }

    [Fact]
    public void A_client_does_not_escape_its_cooldown_by_reconnecting()
    {
        var time = new ManualTimeProvider();
        var grantor = new ReadLeaseGrantor(new HybridClock(time), new MonotonicTime(time));
        GrantedReadLease first = grantor.Add("X", isClient: true);
        first.GrantOrRenew(now: 5000, newNumber: 7);
        GrantedReadLease second = grantor.Add("X", isClient: true);

        first.StopRenewing();

        second.GrantOrRenew(now: 7000, newNumber: 8).ShouldBe(default);
        second.GrantOrRenew(now: 17_000, newNumber: 9).Number.ShouldBe(9UL);
    }

    [Fact]
    public void A_request_before_expiration_renews_the_lease_under_the_same_number()
    {
        _lease.GrantOrRenew(now: 5000, newNumber: 7).ShouldBe(new ReadLeaseGrant(7, 1000));
        _lease.GrantOrRenew(now: 5999, newNumber: 8).ShouldBe(new ReadLeaseGrant(7, 1000));
        _lease.GrantOrRenew(now: 6999, newNumber: 9).ShouldBe(new ReadLeaseGrant(7, 1000));
    }

    [Theory]
    [InlineData(6001, false)] // the lease expires a second after the reply, rounded up
    [InlineData(15_999, false)]
    [InlineData(16_001, true)]
    public void Requests_are_rejected_for_ten_seconds_after_a_lease_has_delayed_a_write(long now, bool isGranted)
    {
        _lease.GrantOrRenew(now: 5000, newNumber: 7);
        _lease.StopRenewing();

        ReadLeaseGrant grant = _lease.GrantOrRenew(now, newNumber: 8);

        grant.ShouldBe(isGranted ? new ReadLeaseGrant(8, 1000) : default);
        _lease.GetGrantableNumber(now).ShouldBe(isGranted ? 8ul : 0);
    }

    [Theory]
    [InlineData(5000, true)]
    [InlineData(6000, true)]
    [InlineData(6001, false)]
    public void A_lease_stays_active_for_its_full_duration_plus_clock_rounding(long now, bool isHeld)
    {
        _lease.GrantOrRenew(now: 5000, newNumber: 7);

        _lease.IsActive(now).ShouldBe(isHeld);
    }

    [Fact]
    public void StopRenewing_blocks_renewals_and_grants_but_lets_the_lease_run_out()
    {
        _lease.GrantOrRenew(now: 5000, newNumber: 7);

        _lease.StopRenewing().ShouldBe(6001);

        _lease.GrantOrRenew(now: 5500, newNumber: 8).ShouldBe(default);
        _lease.GetGrantableNumber(5500).ShouldBe(0ul);
        _lease.IsActive(6000).ShouldBeTrue("the lease holder may still serve from its near cache");
        _lease.GrantOrRenew(now: 7000, newNumber: 8).ShouldBe(default, "barred");
        _lease.GrantOrRenew(now: 17_000, newNumber: 8).ShouldBe(new ReadLeaseGrant(8, 1000));
    }

    [Fact]
    public void Two_of_65_lease_holders_share_a_holder_bit_and_both_are_found()
    {
        var time = new ManualTimeProvider();
        var grants = new ReadLeaseGrantor(new HybridClock(time), new MonotonicTime(time));
        GrantedReadLease[] leases = [.. Enumerable.Range(0, 65).Select(i => grants.Add($"holder-{i}"))];

        leases[..64].Select(lease => lease.HolderBit).Distinct().Count().ShouldBe(64);
        grants.GetLeases(leases[64].HolderBit).Select(lease => lease.HolderName)
            .ShouldBe(["holder-0", "holder-64"], ignoreOrder: true);
        grants.Count.ShouldBe(65);
    }
}
