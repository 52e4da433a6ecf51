using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Loaders;
using Pinyon.TestKit.Processes;
using Pinyon.Values;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests the loader against a real HTTP origin, whose responses each test defines.</summary>
public sealed class HttpLoaderTests : IAsyncLifetime
{
    private const int MaxBytes = 100;
    private const string Now = "Sun, 01 Mar 2026 12:00:00 GMT";

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 3, 1, 12, 0, 0, TimeSpan.Zero));

    private WebApplication _origin = null!;
    private Func<HttpContext, Task> _respond = _ => Task.CompletedTask;
    private string _asked = "";

    public async ValueTask InitializeAsync()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        _origin = builder.Build();
        _origin.Run(context =>
        {
            _asked = context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget;
            return _respond(context);
        });
        await _origin.StartAsync(TestContext.Current.CancellationToken);
    }

    public ValueTask DisposeAsync() => _origin.DisposeAsync();

    [Theory]
    [InlineData(0, "text/html; charset=utf-8")]
    [InlineData(300, null)]
    public async Task The_content_type_of_a_response_is_kept_unless_too_long(int padding, string? expected)
    {
        _respond = context =>
        {
            context.Response.ContentType = "text/html; charset=utf-8" + new string('x', padding);
            return context.Response.WriteAsync("value", context.RequestAborted);
        };

        LoadResult result = await LoadAsync("page");

        (result.Status, result.ContentType).ShouldBe((LoadStatus.Found, expected));
    }

    [Fact]
    public async Task A_successful_response_yields_its_body_as_a_cacheable_value()
    {
        _respond = context => context.Response.WriteAsync("value", context.RequestAborted);

        LoadResult result = await LoadAsync("a/b c");

        result.Status.ShouldBe(LoadStatus.Found);
        Encoding.UTF8.GetString(result.Bytes.Span).ShouldBe("value");
        result.IsCacheable.ShouldBeTrue();
        result.TimeToLive.ShouldBeNull();
        _asked.ShouldBe("/x/a%2Fb%20c");
    }

    [Theory]
    [InlineData("max-age=60", null, 60)]
    [InlineData("public, max-age=60", "20", 40)]
    [InlineData("max-age=60, s-maxage=5", null, 5)]
    [InlineData("public", null, null)]
    [InlineData("no-store", null, 0)]
    [InlineData("private, max-age=60", null, 0)]
    [InlineData("no-cache", null, 0)]
    [InlineData("max-age=0", null, 0)]
    [InlineData("max-age=60", "60", 0)]
    public async Task The_Cache_Control_and_Age_headers_determine_the_time_to_live(
        string control, string? age, int? seconds)
    {
        _respond = context =>
        {
            context.Response.Headers.CacheControl = control;
            context.Response.Headers.Age = age;
            context.Response.Headers.Date = Now;
            return context.Response.WriteAsync("value", context.RequestAborted);
        };

        LoadResult result = await LoadAsync("k");

        result.IsCacheable.ShouldBe(seconds != 0);
        if (seconds != 0) result.TimeToLive.ShouldBe(seconds is { } some ? TimeSpan.FromSeconds(some) : null);
    }

    [Theory]
    [InlineData("Cache-Control: private, max-age=31557600000", 0)]
    [InlineData("Cache-Control: no-store, max-age=abc", 0)]
    [InlineData("Cache-Control: max-age=abc, no-store", 0)]
    [InlineData("Cache-Control: x=\"no-store, no-cache", 0)]
    [InlineData("Cache-Control: x=\"no-store\", max-age=9", 9)]
    [InlineData("Cache-Control: PRIVATE=\"Set-Cookie, X\", max-age=9", 0)]
    [InlineData("Cache-Control: max-age=60\nCache-Control: no-store", 0)]
    [InlineData("Cache-Control: max-age=abc", 0)]
    [InlineData("Cache-Control: max-age", 0)]
    [InlineData("Cache-Control: max-age=-1", 0)]
    [InlineData("Cache-Control: max-age=60, max-age=70", 0)]
    [InlineData("Cache-Control: max-age=60, max-age=60", 60)]
    [InlineData("Cache-Control: max-age=\"60\"", 60)]
    [InlineData("Cache-Control: max-age=99999999999999999999999", int.MaxValue)]
    [InlineData("Cache-Control: s-maxage=0, max-age=60", 0)]
    [InlineData("Cache-Control: max-age=60, what==ever", 60)]
    [InlineData("Cache-Control: max-age=60\nVary: Accept, *", 0)]
    [InlineData("Cache-Control: max-age=60\nVary: Accept", 60)]
    [InlineData("Cache-Control: max-age=60\nAge: 20, 30", 40)]
    [InlineData("Cache-Control: max-age=60\nAge: old", 60)]
    [InlineData("Cache-Control: max-age=60\nDate: Sun, 01 Mar 2026 11:59:30 GMT", 30)]
    [InlineData("Cache-Control: max-age=60\nDate: Sun, 01 Mar 2026 11:59:30 GMT\nAge: 50", 10)]
    [InlineData("Expires: Sun, 01 Mar 2026 12:01:00 GMT", 60)]
    [InlineData("Expires: Sunday, 01-Mar-26 12:01:00 GMT", 60)]
    [InlineData("Expires: Tuesday, 01-Mar-50 12:00:00 GMT", 8_766 * 86_400)]
    [InlineData("Expires: Sun Mar  1 12:01:00 2026", 60)]
    [InlineData("Expires: Sun, 01 Mar 2026 12:01:00 GMT\nDate: Sun, 01 Mar 2026 11:59:00 GMT", 60)]
    [InlineData("Expires: Sun, 01 Mar 2026 12:01:00 GMT\nCache-Control: max-age=5", 5)]
    [InlineData("Expires: Sun, 01 Mar 2026 11:00:00 GMT", 0)]
    [InlineData("Expires: 0", 0)]
    [InlineData("Expires: -1", 0)]
    [InlineData("Vary: *", 0)]
    [InlineData("X: y", null)]
    public async Task Response_headers_control_caching_as_RFC_9111_specifies(string headers, int? seconds)
    {
        _respond = context =>
        {
            context.Response.Headers.Date = Now;
            foreach (IGrouping<string, string[]> header in headers.Split('\n').Select(line => line.Split(": ", 2))
                .GroupBy(parts => parts[0], StringComparer.Ordinal))
            {
                context.Response.Headers[header.Key] = header.Select(parts => parts[1]).ToArray();
            }

            return context.Response.WriteAsync("value", context.RequestAborted);
        };

        LoadResult result = await LoadAsync("k");

        result.IsCacheable.ShouldBe(seconds != 0);
        if (seconds != 0) result.TimeToLive.ShouldBe(seconds is { } some ? TimeSpan.FromSeconds(some) : null);
    }

    [Theory]
    [InlineData(404)]
    [InlineData(410)]
    public async Task A_not_found_response_uses_its_max_age_as_the_time_to_live(int status)
    {
        _respond = context =>
        {
            context.Response.StatusCode = status;
            context.Response.Headers.CacheControl = "max-age=7";
            context.Response.Headers.Date = Now;
            return Task.CompletedTask;
        };

        LoadResult result = await LoadAsync("k");

        result.Status.ShouldBe(LoadStatus.NotFound);
        result.TimeToLive.ShouldBe(TimeSpan.FromSeconds(7));
    }

    [Theory]
    [InlineData(500, "The origin responded with 500 Internal Server Error.")]
    [InlineData(206, "The origin responded with 206 Partial Content.")]
    [InlineData(401, "The origin responded with 401 Unauthorized.")]
    public async Task An_unexpected_HTTP_status_fails_the_load_and_appears_in_the_message(int status, string message)
    {
        _respond = context =>
        {
            context.Response.StatusCode = status;
            return Task.CompletedTask;
        };

        LoadResult result = await LoadAsync("k");

        result.Status.ShouldBe(LoadStatus.Failed);
        result.Message.ShouldBe(message);
    }

    [Theory]
    [InlineData(301, "moved")]
    [InlineData(302, "/x/moved")]
    [InlineData(308, "http://127.0.0.1:PORT/x/moved")]
    public async Task A_redirect_within_the_same_origin_is_followed(int status, string location)
    {
        RedirectKey(status, location);

        (await LoadAsync("k")).Status.ShouldBe(LoadStatus.Found);
        _asked.ShouldBe("/x/moved");
    }

    [Theory]
    [InlineData("http://localhost:PORT/x/moved?token=secret")]
    [InlineData("//localhost:PORT/x/moved")]
    [InlineData("http://127.0.0.1:secret@localhost:PORT/x/moved")]
    [InlineData("https://127.0.0.1:PORT/x/moved")]
    [InlineData("http://127.0.0.1:1/x/moved")]
    [InlineData("file:///etc/passwd")]
    public async Task A_redirect_to_another_origin_fails_without_being_followed(string location)
    {
        RedirectKey(302, location);

        LoadResult result = await LoadAsync("k");

        result.Message.ShouldStartWith("The origin redirected to ");
        result.Message.ShouldNotContain("secret");
        _asked.ShouldBe("/x/k");
    }

    [Fact]
    public async Task A_redirect_loop_fails_after_five_redirects()
    {
        RedirectKey(307, "k");

        (await LoadAsync("k")).Message.ShouldBe("The origin redirected more than 5 times.");
    }

    [Fact]
    public async Task The_error_message_omits_a_custom_reason_phrase_from_the_origin()
    {
        _respond = context =>
        {
            context.Response.StatusCode = 400;
            context.Features.GetRequiredFeature<IHttpResponseFeature>().ReasonPhrase = "Bad URL /x/k?token=secret";
            return Task.CompletedTask;
        };

        (await LoadAsync("k")).Message.ShouldBe("The origin responded with 400 Bad Request.");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_oversized_body_fails_the_load_with_or_without_a_content_length(bool isTold)
    {
        _respond = context =>
        {
            if (isTold) context.Response.ContentLength = MaxBytes + 1;
            return context.Response.WriteAsync(new string('x', MaxBytes + 1), context.RequestAborted);
        };

        LoadResult result = await LoadAsync("k");

        result.Status.ShouldBe(LoadStatus.Failed);
        result.Message.ShouldBe("The origin's response has more than 100 bytes (max-value-size).");
    }

    [Fact]
    public async Task An_endless_response_body_fails_the_load_at_the_size_limit()
    {
        _respond = async context =>
        {
            while (!context.RequestAborted.IsCancellationRequested)
            {
                await context.Response.WriteAsync("more", context.RequestAborted);
            }
        };

        (await LoadAsync("k")).Message.ShouldBe("The origin's response has more than 100 bytes (max-value-size).");
    }

    [Theory]
    [InlineData(50)]
    [InlineData(null)] // chunked
    public async Task A_truncated_response_fails_the_load(int? length)
    {
        _respond = async context =>
        {
            context.Response.ContentLength = length;
            await context.Response.WriteAsync("half", context.RequestAborted);
            await context.Response.Body.FlushAsync(context.RequestAborted);
            context.Abort();
        };

        (await LoadAsync("k")).Status.ShouldBe(LoadStatus.Failed);
    }

    [Fact]
    public async Task A_load_fails_when_the_origin_refuses_the_connection()
    {
        int port = Ports.Next();

        LoadResult result = await LoadAsync("k", $"http://127.0.0.1:{port}");

        result.Status.ShouldBe(LoadStatus.Failed);
        result.Message.ShouldStartWith("The request to the origin failed: ");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_load_fails_when_the_origin_does_not_complete_the_connection()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();

        LoadResult result = await LoadAsync("k", $"https://{silent.LocalEndpoint}");

        result.Message.ShouldBe("The request to the origin failed: no connection within 5s.");
    }

    [Fact]
    public async Task A_cancelled_load_throws_OperationCanceledException()
    {
        using var gone = new CancellationTokenSource();
        _respond = async context =>
        {
            await gone.CancelAsync();
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, context.RequestAborted);
        };

        await Should.ThrowAsync<OperationCanceledException>(async () => await LoadAsync("k", token: gone.Token));
    }

    [Theory]
    [InlineData(404, "Proxy-Status", "gateway; error=destination_not_found", LoadStatus.Failed)]
    [InlineData(410, "Proxy-Status", "edge, \"a b\";details=\"x\";error=dns_error", LoadStatus.Failed)]
    [InlineData(404, "X-Squid-Error", "ERR_DNS_FAIL 0", LoadStatus.Failed)]
    [InlineData(404, "Proxy-Status", "gateway; received-status=404", LoadStatus.NotFound)]
    [InlineData(404, "Via", "1.1 gateway", LoadStatus.NotFound)]
    internal async Task An_error_of_a_proxy_does_not_count_as_a_missing_key(
        int status, string header, string value, LoadStatus expected)
    {
        _respond = context =>
        {
            context.Response.StatusCode = status;
            context.Response.Headers[header] = value;
            return Task.CompletedTask;
        };

        (await LoadAsync("k")).Status.ShouldBe(expected);
    }

    /// <summary>Makes the origin redirect the requests for the key k, and respond to all others with 200.</summary>
    private void RedirectKey(int status, string location) => _respond = context =>
    {
        if (_asked is not "/x/k") return Task.CompletedTask;
        context.Response.StatusCode = status;
        context.Response.Headers.Location =
            location.Replace("PORT", $"{context.Connection.LocalPort}", StringComparison.Ordinal);
        return Task.CompletedTask;
    };

    private async Task<LoadResult> LoadAsync(CacheKey key, string? host = null, CancellationToken? token = null)
    {
        var url = OriginUrlTemplate.TryParse((host ?? _origin.Urls.Single()) + "/x/{key}")!;
        var group = new GroupOptions { Name = "x", MaxConcurrentLoads = 4 };
        using var loader = new HttpLoader(new(url, MaxBytes), group, new OriginLog("x", NullLogger.Instance), _time);
        var context = new LoadContext("x", isRefresh: false);
        return await loader.LoadAsync(key, context, token ?? TestContext.Current.CancellationToken);
    }
}
