using System.Net;

namespace Pinyon.Cluster.Tests;

/// <summary>Real nodes in front of real databases.</summary>
[Trait("Program", "native")]
public sealed class SqlGroupTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => File.Delete(_file);

    [Theory]
    [InlineData("sqlite", "zeroblob(300000000)")]
    [InlineData("postgres", "repeat(repeat('x', 1000), 100000)")]
    [InlineData("mariadb", "repeat(repeat('x', 1000), 100000)")]
    public async Task Nodes_load_from_a_database_that_starts_late_and_reject_oversized_values(string kind, string huge)
    {
        await using var database = new TestDatabase(kind);
        await File.WriteAllTextAsync(_file, database.Connection + "\n", Cancellation);
        string from = kind == "sqlite"
            ? $""" "From": "sqlite:{database.Connection}" """
            : $""" "From": "{kind}", "ConnectionFile": "{_file}" """;
        string groups = $$"""
            { "users": { {{from}}, "Query": "SELECT v FROM t WHERE k = @key;" },
              "huge": { {{from}}, "Query": "SELECT {{huge}} FROM t WHERE k = @key",
                        "MaxValueSize": "1KB", "LoadTimeout": "25s" } }
            """;
        await using LocalCluster cluster = await LocalCluster.StartAsync(
            2, "--groups", groups, "--request-timeout", "30s", "--log-level", "debug");
        ServerNode first = cluster.Nodes[0];
        await first.Process.LineAsync("the database of group users failed", Cancellation);
        (await cluster.GetAsync(first, "_geecache/users/Ann")).IsSuccessStatusCode.ShouldBeFalse();

        await database.StartAsync();

        foreach (ServerNode node in cluster.Nodes)
        {
            HttpResponseMessage answer = await cluster.GetAsync(node, "_geecache/users/Tom");
            (await answer.Content.ReadAsStringAsync(Cancellation)).ShouldBe("630", node.Process.Output);
            (await cluster.GetAsync(node, "_geecache/users/Ann")).StatusCode.ShouldBe(HttpStatusCode.NotFound);
            node.Process.Output.ShouldNotContain(TestDatabase.Password);
        }

        long before = cluster.Nodes.Sum(node => node.Process.PrivateMemory());
        (await cluster.GetAsync(first, "_geecache/huge/Tom")).StatusCode.ShouldBe(HttpStatusCode.BadGateway);
        (cluster.Nodes.Sum(node => node.Process.PrivateMemory()) - before).ShouldBeLessThan(50 << 20);
    }
}
