using Pinyon.EntityFrameworkCore.PostgreSql;
using Pinyon.Testing;

namespace Pinyon.EntityFrameworkCore.Tests;

public sealed class ListenerLeaseTests
{
    [Fact]
    public void An_instance_takes_a_free_lease_while_updates_are_refused() => VirtualCluster.Run(
        nodes: 2,
        _ => { },
        async cluster =>
        {
            VirtualNode owner = cluster.GetOwner("lease");
            cluster.Freeze(owner);
            var lease = new ListenerLease(cluster.Nodes.Single(node => node != owner).GetGroup(), "lease");
            var status = new ListenerStatus("slot", StartPosition: 0, LagBytes: 0, RetainedBytes: 0, Problem: null);
            WriteCondition ifFree = (await lease.ReadAsync(CancellationToken.None)).IfUnchanged;

            (await lease.TryWriteAsync(status, ifFree, CancellationToken.None)).ShouldBeTrue();

            (await lease.ReadAsync(CancellationToken.None)).Holder.ShouldBe(status);
        });

    [Fact]
    public void A_renewal_keeps_the_lease_until_another_instance_has_taken_it() => VirtualCluster.Run(
        nodes: 2,
        _ => { },
        async cluster =>
        {
            ListenerLease[] leases = [.. cluster.Nodes.Select(node => new ListenerLease(node.GetGroup(), "lease"))];
            var first = new ListenerStatus("first", StartPosition: 0, LagBytes: 0, RetainedBytes: 0, Problem: null);
            ListenerStatus resigning = first with { IsResigning = true };
            ListenerStatus second = first with { SlotName = "second" };
            (await leases[0].RenewAsync(first, CancellationToken.None)).ShouldBe(first);
            (await leases[0].RenewAsync(resigning, CancellationToken.None)).ShouldBe(resigning);

            LeaseState seen = await leases[1].ReadAsync(CancellationToken.None);
            (await leases[1].TryWriteAsync(second, seen.IfUnchanged, CancellationToken.None)).ShouldBeTrue();

            seen.Holder.ShouldBe(resigning);
            (await leases[0].RenewAsync(resigning, CancellationToken.None)).ShouldBe(second);
        });
}
