using Pinyon.Context;
using Pinyon.ReadLeases;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests the read leases of members that join and leave.</summary>
public sealed class ReadLeaseGrantorTests
{
    private readonly ManualTimeProvider _time = new();
    private readonly NodeContext _node;
    private readonly ReadLeaseGrantor _grants;

    public ReadLeaseGrantorTests()
    {
        _node = Links.NodeAt(_time);
        _grants = new ReadLeaseGrantor(_node.Clock, _node.Time);
    }

    [Fact]
    public void The_lease_of_a_departed_holder_is_kept_until_it_expires()
    {
        MemberLink left = LinkTo("b");
        left.GrantedReadLease.GrantOrRenew(_node.Time.Now, newNumber: 7);
        left.Retire();

        _grants.Add("c");
        _grants.GetLeases(left.GrantedReadLease.HolderBit).ShouldBe([left.GrantedReadLease]);
        _grants.Count.ShouldBe(2);

        _time.Advance(TimeSpan.FromMilliseconds(ReadLeaseTimes.Duration + 1));
        _grants.Add("d");
        _grants.Count.ShouldBe(2, "c and d");
    }

    [Fact]
    public void A_departed_lease_holder_is_granted_no_new_lease()
    {
        MemberLink left = LinkTo("b");
        left.Retire();

        left.GrantedReadLease.GrantOrRenew(_node.Time.Now, newNumber: 7).ShouldBe(default);
        left.GrantedReadLease.GetGrantableNumber(_node.Time.Now).ShouldBe(0ul);
        left.GrantedReadLease.TryBeginInvalidation(_node.Time.Now).ShouldBeFalse("a write has nobody to wait for");
    }

    [Fact]
    public void The_holder_bit_of_a_removed_lease_holder_is_reused()
    {
        MemberLink b = LinkTo("b");
        MemberLink c = LinkTo("c");
        b.Retire();

        GrantedReadLease d = _grants.Add("d");

        d.HolderBit.ShouldBe(b.GrantedReadLease.HolderBit);
        d.HolderBit.ShouldNotBe(c.GrantedReadLease.HolderBit);
    }

    private MemberLink LinkTo(string name)
    {
        Member member = TestCluster.MemberNamed(name);
        return new MemberLink(
            member, new NoTransport(), _grants.Add(name), new ReadLeaseCounters(), _node, new(_node), Links.Unobserved);
    }
}
