using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Reports;

public sealed class ClientLoadTests
{
    [Fact]
    public void A_flood_of_client_names_hides_no_heavy_client_and_keeps_totals_exact() =>
        VirtualCluster.Run(2, _ => { }, async cluster =>
        {
            ClientLoadTable table = cluster.Nodes[1].Node.Reporter.ClientLoads;
            for (int i = 0; i < 20_000; i++)
            {
                table.Record("redis", $"{i}".PadRight(100, 'x'), new(2, 0, 0));
                if (i >= 10_000 && i % 20 == 0) table.Record("redis", "heavy", new(1, 0, 0));
            }

            IReadOnlyList<ClientLoad> clients = await AnalyzeAsync(cluster);

            (clients.Count, clients[0].Name, clients[^1].Name).ShouldBe((11, "heavy", "*"));
            clients[0].Requests.ShouldBeInRange(490, 500);
            clients.Sum(client => client.Requests).ShouldBe(40_500);
        });

    [Fact]
    public void A_connection_whose_tracking_ends_during_a_poll_is_not_polled_again() =>
        VirtualCluster.Run(1, _ => { }, cluster =>
        {
            ClientLoadTable table = cluster.Nodes[0].Node.Reporter.ClientLoads;
            var usage = new ClientUsage(50, 0, 0);
            IDisposable? ended = null;
            using IDisposable first = table.Track("http", () => "first", () =>
            {
                ended?.Dispose();
                usage = new ClientUsage(1, 0, 0);
                return default;
            });
            ended = table.Track("http", () => "old", () => usage);

            table.GetRows().ShouldHaveSingleItem().Requests.ShouldBe(50);
            return Task.CompletedTask;
        });

    [Fact]
    public void A_client_of_two_members_appears_as_one_row_for_up_to_two_minutes() =>
        VirtualCluster.Run(2, _ => { }, async cluster =>
        {
            cluster.Nodes[0].Node.Reporter.ClientLoads.Record("redis", "::ffff:10.0.0.1", new(1, 2, 3));
            using IDisposable connection =
                cluster.Nodes[1].Node.Reporter.ClientLoads.Track("redis", () => "10.0.0.1", () => new(10, 20, 30));
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(60));

            (await AnalyzeAsync(cluster)).ShouldBe([new ClientUsage(11, 22, 33).ToLoad("redis", "10.0.0.1")]);
            (await AnalyzeAsync(cluster, seesNodes: false)).ShouldBeEmpty();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(61));
            (await AnalyzeAsync(cluster)).ShouldBeEmpty();
        });

    private static async Task<IReadOnlyList<ClientLoad>> AnalyzeAsync(VirtualCluster cluster, bool seesNodes = true) =>
        (await cluster.Nodes[0].Node.Api.Reports.AnalyzeAsync(_ => true, seesNodes, CancellationToken.None)).Clients;
}
