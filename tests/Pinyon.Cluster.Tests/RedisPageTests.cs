using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of docs/server/redis.md does what the page shows, typed into one shell.</summary>
[Trait("Tier", "integration")]
public sealed class RedisPageTests
{
    [Fact]
    public Task Page_EveryCommand_PrintsTheDocumentedOutput()
    {
        Tier.RequireProgram("redis-cli");
        var page = new GuidePage("server/redis.md");
        return page.TypeAsync(page.Titles);
    }
}
