using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests the headers that keep an HTTP cache before a node from serving old values.</summary>
[Trait("Tier", "integration")]
public sealed class SharedCacheTests
{
    private const string Key = "/v1/groups/default/keys/k";

    [Fact]
    public async Task No_read_of_the_REST_API_may_be_reused_without_asking_the_node()
    {
        await using var node = ServerNode.WithFreePorts("a");
        await node.StartAsync("--memory", "32MB", "--demo");
        using var client = new RestClient(node.Http);
        string tag = (await client.SendAsync($"PUT {Key}", "value")).ETag;
        await client.SendAsync($"PUT {Key}-large", new string('x', 1 << 20));

        await ShouldAnswerAsync($"GET {Key}", 200, "no-cache");
        await ShouldAnswerAsync($"GET {Key}-large", 200, "no-cache");
        await ShouldAnswerAsync($"HEAD {Key}", 200, "no-cache");
        await ShouldAnswerAsync($"GET {Key}", 206, "no-cache", "Range: bytes=1-2");
        await ShouldAnswerAsync($"GET {Key}", 304, "no-cache", $"If-None-Match: {tag}");
        await ShouldAnswerAsync("GET /v1/groups/scores/keys/Tom", 200, "no-cache");
        await ShouldAnswerAsync("GET /v1/groups/default/keys", 200, "no-cache");
        await ShouldAnswerAsync("GET /v1/groups/default/entries", 200, "no-cache");
        await ShouldAnswerAsync($"GET {Key}", 416, "no-store", "Range: bytes=9-");
        await ShouldAnswerAsync($"GET {Key}-missing", 404, "no-store");
        await ShouldAnswerAsync("GET /v1/groups/later/keys/k", 404, "no-store");

        // The other caches' APIs respond as their projects do.
        foreach (string request in (string[])["GET /k", "GET /cache/scores/Tom"])
        {
            await ShouldAnswerAsync(request, 200, null);
        }

        async Task ShouldAnswerAsync(string request, int status, string? control, params string[] headers)
        {
            RestReply reply = (await client.SendAsync(request, null, headers)).ShouldHaveStatus(status);
            reply.Headers.GetValueOrDefault("Cache-Control").ShouldBe(control, request);
        }
    }
}
