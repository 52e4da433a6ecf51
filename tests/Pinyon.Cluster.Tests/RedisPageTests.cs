using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Every command of the pages on Redis does what its page shows, typed into one shell.</summary>
public sealed class RedisPageTests
{
    /// <summary>Starts the node with a token and TLS that the page expects its reader to have set up.</summary>
    private const string StartSecuredNode = """
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cache \
          -addext subjectAltName=DNS:localhost -keyout http.key -out http.pem 2>/dev/null
        pinyon-server --new-token app:read,write 2>&1 >tokens | grep -oE '[0-9a-f]{64}' >app.token
        pinyon-server --cluster secured --http 9540 --resp 6381 --memory 64MB \
          --tokens tokens --http-cert http.pem --http-key http.key >secured.log 2>&1 &
        until grep -qs ' is ready: ' secured.log || ! kill -0 $!; do sleep 0.2; done
        """;

    [Fact]
    public Task Every_command_in_the_guide_prints_the_documented_output()
    {
        Tier.RequireProgram("redis-cli");
        Tier.RequireProgram("openssl");
        var page = new GuidePage("server/redis.md") { Preparation = StartSecuredNode };
        return page.TypeAsync(page.Titles);
    }

    [Fact]
    public Task Every_command_of_the_extensions_prints_the_documented_output()
    {
        Tier.RequireProgram("redis-cli");
        var page = new GuidePage("server/redis-extensions.md");
        return page.TypeAsync(page.Titles);
    }
}
