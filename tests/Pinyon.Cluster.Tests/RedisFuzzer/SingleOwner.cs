using System.Text.Json;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Finds the member that stores a Redis database with <c>placement=single-owner</c>.</summary>
internal static class SingleOwner
{
    /// <summary>Returns the index of the node that owns a database.</summary>
    /// <param name="cluster">The cluster, whose first node is asked.</param>
    /// <param name="respPort">The Redis port of the first node.</param>
    /// <param name="database">The database's number.</param>
    public static async Task<int> FindAsync(LocalCluster cluster, int respPort, int database)
    {
        // A database's group exists only after its first use.
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        using var connection = new FuzzConnection(respPort);
        await connection.SendAsync([new(["SELECT", $"{database}"]), new(["DEL", "key"])], cancellation);

        string group = database == 0 ? "default" : $"db{database}";
        using HttpResponseMessage response = await cluster.GetAsync(cluster.Nodes[0], $"v1/groups/{group}/explain/key");
        string text = await response.Content.ReadAsStringAsync(cancellation);
        response.IsSuccessStatusCode.ShouldBeTrue(text);
        string? owner = JsonSerializer.Deserialize<JsonElement>(text).GetProperty("owner").GetString();
        return cluster.Nodes.Index().Single(node => node.Item.Name == owner).Index;
    }
}
