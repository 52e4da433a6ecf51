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
            (_, WriteCondition ifFree) = await lease.ReadAsync(CancellationToken.None);

            (await lease.TryWriteAsync(status, ifFree, CancellationToken.None)).ShouldBeTrue();

            (await lease.ReadAsync(CancellationToken.None)).Holder.ShouldBe(status);
        });
}
