using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests what a group in virtual time sends to a real web server, and how long it keeps responses.</summary>
public sealed class WebOriginTests : IAsyncLifetime
{
    private const string Year = "max-age=31536000, immutable";

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 3, 1, 12, 0, 0, TimeSpan.Zero));
    private readonly List<string> _targets = [];

    private WebApplication _origin = null!;
    private Action<HttpResponse> _respond = _ => { };

    private string Address => _origin.Urls.Single();

    public async ValueTask InitializeAsync()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        _origin = builder.Build();
        _origin.Run(context =>
        {
            _targets.Add(context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget);
            context.Response.Headers.Date = $"{_time.GetUtcNow():r}";
            _respond(context.Response);
            return context.Response.StatusCode == 200 ? context.Response.WriteAsync("page") : Task.CompletedTask;
        });
        await _origin.StartAsync(TestContext.Current.CancellationToken);
    }

    public ValueTask DisposeAsync() => _origin.DisposeAsync();

    [Theory]
    [InlineData("/find?city=Zürich&id={key}", "/find?city=Z%C3%BCrich&id=7%20a")]
    [InlineData("/my pages/{key}/松 🌲", "/my%20pages/7%20a/%E6%9D%BE%20%F0%9F%8C%B2")]
    [InlineData("/a%2Fb%c3%bc/{key}?f[x]=a+b:@/?", "/a%2Fb%c3%bc/7%20a?f[x]=a+b:@/?")]
    [InlineData("/100%{key}?q={\"a\"|5%}", "/100%257%20a?q=%7B%22a%22%7C5%25%7D")]
    [InlineData("/a\r\nb/{key}#part", "/a%0D%0Ab/7%20a")]
    public async Task Reads_and_the_check_send_the_template_as_a_proper_URL(string template, string target)
    {
        string origin = $"{Address}{template};check-key=7 a";
        await using var node = new OriginNode(origin, _time);
        using var machine = new TestMachine();

        (await node.GetAsync("7 a")).ShouldBe("page");
        await LoaderChecker.RunCheckCommandAsync(machine.OptionsOf("--groups", $"g={origin}"), TextWriter.Null, _time);

        _targets.ShouldBe([target, target]);
    }

    [Fact]
    public void A_check_key_for_which_no_request_would_be_sent_is_refused()
    {
        using var machine = new TestMachine();

        machine.ErrorsOf("--groups", $"g={Address}/{{key}};check-key=..").ShouldHaveSingleItem()
            .ShouldContain("check-key");
    }

    [Fact]
    public async Task A_page_without_a_lifetime_is_revalidated_every_minute()
    {
        await using OriginNode node = Start();
        _respond = response => response.Headers.ETag = "\"1\"";
        (await node.GetLifetimeAsync("k")).ShouldBe(60);

        _respond = response => response.StatusCode = response.HttpContext.Request.Headers.IfNoneMatch == "\"1\""
            ? 304
            : 500;
        _time.Advance(TimeSpan.FromSeconds(61));

        (await node.GetLifetimeAsync("k")).ShouldBe(60);
        _targets.Count.ShouldBe(2);
    }

    [Theory]
    [InlineData("302 no-store", Year, "", 0)]
    [InlineData("301 private", Year, "", 0)]
    [InlineData("307 no-cache", Year, "", 0)]
    [InlineData("302 max-age=5", Year, "", 5)]
    [InlineData("302 max-age=500", Year, "", 500)]
    [InlineData("302 max-age=500", "max-age=7", "", 7)]
    [InlineData("302 max-age=500", "", "", 60)]
    [InlineData("302 ", Year, "", 60)]
    [InlineData("303 ", Year, ";ttl=10m", 600)]
    [InlineData("307 ", "max-age=7", "", 7)]
    [InlineData("302 ", "no-store", "", 0)]
    [InlineData("301 ", "max-age=500", "", 500)]
    [InlineData("308 ", "max-age=500", "", 500)]
    [InlineData("301 max-age=5", Year, "", 5)]
    [InlineData("301 |302 max-age=9|302 max-age=500", Year, "", 9)]
    public async Task The_strictest_hop_of_a_redirect_decides_the_lifetime(
        string hops, string page, string options, int seconds)
    {
        await using OriginNode node = Start(options);
        Redirect([.. hops.Split('|'), $"200 {page}"]);

        (await node.GetLifetimeAsync("k")).ShouldBe(seconds);
    }

    [Theory]
    [InlineData("302 max-age=5, must-revalidate", "LoadFailed")]
    [InlineData("302 ", "LoadFailed")]
    [InlineData("301 ", "page")]
    public async Task The_strictest_hop_of_a_redirect_decides_about_stale_values(string hop, string expected)
    {
        await using OriginNode node = Start();
        Redirect(hop, "200 max-age=5, stale-if-error=3600");
        await node.GetAsync("k");

        _respond = response => response.StatusCode = 500;
        _time.Advance(TimeSpan.FromSeconds(10));

        (await node.GetAsync("k")).ShouldBe(expected);
    }

    [Fact]
    public async Task A_temporary_redirect_to_a_missing_page_is_cached_as_briefly_as_any_missing_key()
    {
        await using OriginNode node = Start();
        Redirect("302 ", "404 max-age=30");
        (await node.GetAsync("k")).ShouldBe("NotFound");

        _respond = _ => { };
        _time.Advance(TimeSpan.FromSeconds(6));

        (await node.GetAsync("k")).ShouldBe("page");
    }

    [Theory]
    [InlineData(400, "LoadFailed")]
    [InlineData(401, "LoadFailed")]
    [InlineData(403, "LoadFailed")]
    [InlineData(451, "LoadFailed")]
    [InlineData(408, "page")]
    [InlineData(429, "page")]
    [InlineData(503, "page")]
    public async Task After_a_refusal_the_old_value_is_not_served_even_in_a_later_outage(int status, string expected)
    {
        await using OriginNode node = Start(";ttl=1m;stale-if-error=1h");
        await node.GetAsync("k");
        _time.Advance(TimeSpan.FromSeconds(61));

        _respond = response => response.StatusCode = status;
        (await node.GetAsync("k")).ShouldBe(expected);

        _respond = response => response.StatusCode = 500;
        (await node.GetAsync("k")).ShouldBe(expected);
    }

    private OriginNode Start(string options = "") => new($"{Address}/{{key}};jitter=0{options}", _time);

    // Makes /k lead to /kk, and so on. Each response is given as its status and its Cache-Control header.
    private void Redirect(params string[] responses) => _respond = response =>
    {
        string path = response.HttpContext.Request.Path.Value!;
        string[] parts = responses[path.Length - 2].Split(' ', 2);
        response.StatusCode = int.Parse(parts[0], System.Globalization.CultureInfo.InvariantCulture);
        response.Headers.CacheControl = parts[1];
        response.Headers.Location = $"{path}k";
    };
}
