using Pinyon.AspNetCore.Configuration;

namespace Pinyon.AspNetCore.Tests;

public sealed class FileDescriptorBudgetTests
{
    [Theory]
    [InlineData("Max processes    7    7    processes\nMax open files            1024      4096      files\n", 1024)]
    [InlineData("Max open files            unlimited unlimited files\n", int.MaxValue)]
    [InlineData("Max open files            9000000000 9000000000 files\n", int.MaxValue)]
    [InlineData("", int.MaxValue)]
    public void Parse_returns_the_soft_limit_from_the_Linux_limits_table(string table, int limit) =>
        FileDescriptorBudget.Parse(table).ShouldBe(limit);

    [Theory]
    [InlineData(1 << 20)]
    [InlineData(4_096)]
    [InlineData(1_024)]
    public void Client_and_peer_connections_and_loader_files_stay_below_the_limit(int limit)
    {
        int clients = FileDescriptorBudget.GetClientConnections(limit, loaderFiles: 100);

        clients.ShouldBeGreaterThan(0);
        (clients + 100 + (3 * FileDescriptorBudget.GetPeerConnections(limit))).ShouldBeLessThan(limit - 400);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(256)]
    public void The_minimum_limit_allows_one_client_for_any_number_of_loads(int loads)
    {
        int least = FileDescriptorBudget.GetMinLimit(loads);

        Enumerable.Range(least, 100).ShouldAllBe(limit => FileDescriptorBudget.GetClientConnections(limit, loads) > 0);
        FileDescriptorBudget.GetClientConnections(least - 5, loads).ShouldBeLessThan(1);
    }
}
