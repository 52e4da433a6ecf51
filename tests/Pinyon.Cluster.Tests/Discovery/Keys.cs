using System.Net;

namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>Writes and reads so many keys through a server that each member of its cluster owns some.</summary>
internal static class Keys
{
    private const int Count = 30;

    /// <summary>The result of <see cref="ReadAsync"/> for a key that is not in the cache.</summary>
    public const string Missing = nameof(HttpStatusCode.NotFound);

    /// <summary>The result of a request to a node that does not serve.</summary>
    public const string Refused = nameof(HttpStatusCode.ServiceUnavailable);

    /// <summary>The result of a successful write.</summary>
    public const string Written = nameof(HttpStatusCode.NoContent);

    /// <summary>Sets all keys, and returns the distinct statuses.</summary>
    public static Task<string[]> WriteAsync(ServerNode node, string value, string prefix = "k") =>
        SendAsync(node, HttpMethod.Put, prefix, value);

    /// <summary>Deletes all keys, and returns the distinct statuses.</summary>
    public static Task<string[]> DeleteAsync(ServerNode node) => SendAsync(node, HttpMethod.Delete, "k");

    /// <summary>Returns the distinct values of the keys, with the status in place of each missing value.</summary>
    public static Task<string[]> ReadAsync(ServerNode node, string prefix = "k") =>
        SendAsync(node, HttpMethod.Get, prefix);

    private static async Task<string[]> SendAsync(
        ServerNode node, HttpMethod method, string prefix, string? value = null)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        using var client = new HttpClient(NodeConnections.To([node]));
        HashSet<string> results = [];
        for (int key = 0; key < Count; key++)
        {
            var url = new Uri(node.Http, $"v1/groups/default/keys/{prefix}{key}");
            using var request = new HttpRequestMessage(method, url);
            if (value is not null) request.Content = new StringContent(value);
            using HttpResponseMessage response = await client.SendAsync(request, token);
            bool hasValue = response.StatusCode is HttpStatusCode.OK;
            results.Add(hasValue ? await response.Content.ReadAsStringAsync(token) : $"{response.StatusCode}");
        }

        return [.. results];
    }
}
