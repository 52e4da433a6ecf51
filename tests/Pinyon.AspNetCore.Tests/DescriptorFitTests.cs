using Pinyon.AspNetCore.Configuration;

namespace Pinyon.AspNetCore.Tests;

public sealed class DescriptorFitTests
{
    [Theory]
    [InlineData("Max processes    7    7    processes\nMax open files            1024      4096      files\n", 1024)]
    [InlineData("Max open files            unlimited unlimited files\n", int.MaxValue)]
    [InlineData("Max open files            9000000000 9000000000 files\n", int.MaxValue)]
    [InlineData("", int.MaxValue)]
    public void Parse_TableOfLinux_IsTheSoftLimit(string table, int limit) =>
        DescriptorFit.Parse(table).ShouldBe(limit);

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(4_096)]
    [InlineData(1_024)]
    public void ClientConnections_WithAllOthers_AreBelowTheLimit(int limit)
    {
        int clients = DescriptorFit.ClientConnections(limit, loads: 100);

        clients.ShouldBeGreaterThan(0);
        (clients + 100 + (3 * DescriptorFit.PeerConnections(limit))).ShouldBeLessThan(limit - 400);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(256)]
    public void Least_OfAnyLoads_LeavesAPlaceForAClient(int loads)
    {
        int least = DescriptorFit.Least(loads);

        Enumerable.Range(least, 100).ShouldAllBe(limit => DescriptorFit.ClientConnections(limit, loads) > 0);
        DescriptorFit.ClientConnections(least - 5, loads).ShouldBeLessThan(1);
    }
}
