using System.Text.Json;

namespace Pinyon.Cluster.Tests;

/// <summary><c>pinyon leave</c> reports the entries for which the remaining member has no memory.</summary>
public sealed class LeaveReportTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(500, false)]
    [InlineData(5_000, true)]
    public async Task Leave_reports_as_many_evictions_as_entries_were_lost(int keys, bool overflows)
    {
        await using LocalCluster cluster =
            await LocalCluster.StartAsync(2, "--memory", "16MB", "--replicas", "0", "--allow-leave");
        await cluster.SettledAsync();
        using var remaining = new RestClient(cluster.Nodes[0].Http);
        string value = new('v', 4_000);
        foreach (int[] chunk in Enumerable.Range(0, keys).Chunk(100))
        {
            string json = $"{{{string.Join(',', chunk.Select(key => $"\"key{key}\":\"{value}\""))}}}";
            (await remaining.SendAsync("POST /", json)).ShouldHaveStatus(200);
        }

        long before = await CountEntriesAsync(remaining);
        await using var leave = RunningProcess.Start(
            "env", [.. CliProgram.Command, "leave", "--json", "--node", $"{cluster.Nodes[1].Http}"]);

        (await leave.ExitAsync(Token)).ShouldBe(overflows ? 7 : 0, leave.Output);
        long lost = before - await CountEntriesAsync(remaining);
        (lost > 0).ShouldBe(overflows);
        string result = leave.Output.Split('\n').Single(line => line.StartsWith('{'));
        JsonSerializer.Deserialize<JsonElement>(result).GetProperty("evictedEntries").GetInt64().ShouldBe(lost, result);
    }

    private static async Task<long> CountEntriesAsync(RestClient node) =>
        (await node.SendAsync("GET /v1/groups/default")).Json
            .GetProperty("statistics").GetProperty("entries").GetInt64();
}
