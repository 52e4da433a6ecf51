using System.IO.Compression;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Two server processes in front of an HTTP origin that misbehaves or sends caching directives.</summary>
[Trait("Tier", "integration")]
public sealed class HttpOriginTests(HttpOriginTests.Deployment web) : IClassFixture<HttpOriginTests.Deployment>
{
    private readonly string _key = $"{Guid.NewGuid()}";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("gzip", false)]
    [InlineData("deflate", false)]
    [InlineData("deflate", true)]
    [InlineData("br", false)]
    [InlineData("zstd", false)]
    public async Task A_compressed_origin_response_is_cached_only_when_complete(string encoding, bool isRaw)
    {
        byte[] value = new Random(1).GetItems("pinyon"u8, 50_000);
        using var compressed = new MemoryStream();
        await using (Stream compressor = encoding switch
        {
            "gzip" => new GZipStream(compressed, CompressionMode.Compress),
            "br" => new BrotliStream(compressed, CompressionMode.Compress),
            "zstd" => new ZstandardStream(compressed, CompressionMode.Compress),
            _ when isRaw => new DeflateStream(compressed, CompressionMode.Compress),
            _ => new ZLibStream(compressed, CompressionMode.Compress),
        })
        {
            await compressor.WriteAsync(value, Cancellation);
        }

        byte[] body = compressed.ToArray();
        foreach (int length in new[] { body.Length / 2, 0, 1, body.Length - 1, body.Length })
        {
            web.Respond = context =>
            {
                context.Response.Headers.ContentEncoding = encoding;
                return context.Response.Body.WriteAsync(body, 0, length, context.RequestAborted);
            };

            HttpResponseMessage response = await GetAsync(0);

            if (length < body.Length) response.StatusCode.ShouldBe(HttpStatusCode.BadGateway, $"{length} bytes");
            else (await response.Content.ReadAsByteArrayAsync(Cancellation)).SequenceEqual(value).ShouldBeTrue();
        }
    }

    [Theory]
    [InlineData(23, 2, true)]
    [InlineData(24, 1, false)]
    [InlineData(23, 30_000, false)]
    public async Task A_Zstandard_response_has_any_number_of_frames_within_the_limits_of_window_and_value(
        int windowBits, int frames, bool isAccepted)
    {
        // RFC 8878: the magic number, a header with only the window, and a last block that repeats "x" 10,000 times.
        byte[] frame = [0x28, 0xB5, 0x2F, 0xFD, 0, (byte)((windowBits - 10) << 3), 0x83, 0x38, 0x01, (byte)'x'];
        byte[] body = [.. Enumerable.Repeat(frame, frames).SelectMany(bytes => bytes)];
        web.Respond = context =>
        {
            context.Response.Headers.ContentEncoding = "zstd";
            return context.Response.Body.WriteAsync(body, 0, body.Length, context.RequestAborted);
        };

        HttpResponseMessage response = await GetAsync(0);

        response.StatusCode.ShouldBe(isAccepted ? HttpStatusCode.OK : HttpStatusCode.BadGateway);
        if (isAccepted) (await response.Content.ReadAsStringAsync(Cancellation)).ShouldBe(new string('x', 20_000));
    }

    [Theory]
    [InlineData("private")]
    [InlineData("no-store")]
    public async Task A_private_response_goes_to_only_one_caller_and_stays_marked_private(string directive)
    {
        web.Respond = async context =>
        {
            await PassAsync(200);
            context.Response.Headers.CacheControl = directive;
            await context.Response.WriteAsync($"{Guid.NewGuid()}", context.RequestAborted);
        };

        HttpResponseMessage[] responses = await Task.WhenAll(Enumerable.Range(0, 6).Select(GetAsync));

        (await Task.WhenAll(responses.Select(each => each.Content.ReadAsStringAsync(Cancellation)))).ShouldBeUnique();
        responses.ShouldAllBe(each => each.Headers.CacheControl!.Private && each.Headers.CacheControl.NoStore);
        responses.ShouldAllBe(each => !each.Headers.Contains("Pinyon-TTL-Ms"));

        web.Respond = context =>
        {
            context.Response.StatusCode = 404;
            context.Response.Headers.CacheControl = directive;
            return Task.CompletedTask;
        };
        (await GetAsync(0)).Headers.CacheControl.ShouldNotBeNull().NoStore.ShouldBeTrue();
    }

    [Theory]
    [InlineData("public", 10, true)]
    [InlineData("public", 100_000, true)]
    [InlineData("max-age=0, stale-if-error=60", 10, true)]
    [InlineData("stale-if-error=0", 10, false)]
    [InlineData("must-revalidate, stale-if-error=60", 10, false)]
    [InlineData("proxy-revalidate", 10, false)]
    [InlineData("s-maxage=0", 10, false)]
    [InlineData("no-cache", 10, false)]
    public async Task A_failing_origin_yields_a_value_marked_stale_only_if_its_directives_allow(
        string directives, int length, bool isServed)
    {
        web.Respond = context =>
        {
            context.Response.Headers.CacheControl = directives;
            context.Response.Headers.ETag = "\"1\"";
            return context.Response.WriteAsync(new string('x', length), context.RequestAborted);
        };
        (await GetAsync(0)).Headers.GetValues("Cache-Status").ShouldBe(["Pinyon; fwd=miss; stored"]);
        await PassAsync(150);
        web.Respond = context =>
        {
            context.Response.StatusCode = 500;
            return Task.CompletedTask;
        };

        for (int node = 0; node < 3; node++)
        {
            HttpResponseMessage response = await GetAsync(node);

            response.StatusCode.ShouldBe(isServed ? HttpStatusCode.OK : HttpStatusCode.BadGateway);
            string status = node == 0 ? "Pinyon; fwd=stale; ttl=-" : "Pinyon; hit; ttl=-";
            if (isServed) response.Headers.GetValues("Cache-Status").Single().ShouldStartWith(status);
        }

        string health = string.Concat(await Task.WhenAll(web.Cluster.Nodes.Select(async node =>
            await (await web.Cluster.GetAsync(node, "healthz")).Content.ReadAsStringAsync(Cancellation))));
        health.ShouldContain(web.Address);
        health.ShouldNotContain("token");
    }

    [Theory]
    [InlineData("ETag", "If-None-Match", "W/\"1\"")]
    [InlineData("Last-Modified", "If-Modified-Since", "Sun, 01 Mar 2020 12:00:00 GMT")]
    public async Task A_reload_uses_a_conditional_request_and_keeps_the_stored_headers(
        string header, string condition, string value)
    {
        int confirmations = 0;
        web.Respond = context =>
        {
            if (context.Request.Headers[condition] == value)
            {
                confirmations++;
                context.Response.StatusCode = 304;
                return Task.CompletedTask;
            }

            context.Response.Headers[header] = value;
            context.Response.Headers.CacheControl = "no-cache";
            context.Response.ContentType = "text/csv";
            return context.Response.WriteAsync("nut", context.RequestAborted);
        };

        for (int node = 0; node < 4; node++)
        {
            HttpContent content = (await GetAsync(node)).Content;
            (await content.ReadAsStringAsync(Cancellation)).ShouldBe("nut");
            content.Headers.ContentType!.MediaType.ShouldBe("text/csv");
        }

        confirmations.ShouldBe(3);
    }

    private static Task PassAsync(int milliseconds) =>
        Task.Delay(TimeSpan.FromMilliseconds(milliseconds), TimeProvider.System, CancellationToken.None);

    private Task<HttpResponseMessage> GetAsync(int node) =>
        web.Cluster.GetAsync(web.Cluster.Nodes[node % 2], $"v1/groups/web/keys/{_key}");

    public sealed class Deployment : IAsyncLifetime
    {
        private WebApplication _origin = null!;

        internal LocalCluster Cluster { get; private set; } = null!;

        internal RequestDelegate Respond { get; set; } = _ => Task.CompletedTask;

        internal string Address => _origin.Urls.Single();

        public async ValueTask InitializeAsync()
        {
            WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
            builder.WebHost.UseUrls("http://127.0.0.1:0");
            builder.Logging.ClearProviders();
            _origin = builder.Build();
            _origin.Run(context => Respond(context));
            await _origin.StartAsync(Cancellation);
            Cluster = await LocalCluster.StartAsync(
                2, "--groups", $"web={Address}/token/{{key}};ttl=100ms;stale-if-error=1h");
        }

        public async ValueTask DisposeAsync()
        {
            await Cluster.DisposeAsync();
            await _origin.DisposeAsync();
        }
    }
}
