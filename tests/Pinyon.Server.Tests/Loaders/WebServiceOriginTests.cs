using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Reports;
using Pinyon.Server.Api;
using Pinyon.Server.Configuration;
using Pinyon.Server.Loaders;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests a group in virtual time before a real web service with credentials, tags and rate limits.</summary>
public sealed class WebServiceOriginTests : IAsyncLifetime
{
    private const string WithToken = """ "Headers": {"Authorization": "Bearer {file:token}"} """;

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 3, 1, 12, 0, 0, TimeSpan.Zero));
    private readonly TestMachine _machine = new TestMachine().WithFile("token", "first-secret\r\n");
    private readonly List<(string Target, HeaderDictionary Headers)> _requests = [];

    private WebApplication _origin = null!;
    private Action<HttpResponse> _respond = _ => { };
    private Func<Task> _work = () => Task.CompletedTask;

    private string Address => _origin.Urls.Single();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.WebHost.ConfigureKestrel(server => server.ResponseHeaderEncodingSelector = _ => Encoding.UTF8);
        builder.Logging.ClearProviders();
        _origin = builder.Build();
        _origin.Run(async context =>
        {
            var headers = new HeaderDictionary(context.Request.Headers.ToDictionary(StringComparer.OrdinalIgnoreCase));
            _requests.Add((context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget, headers));
            context.Response.Headers.Date = $"{_time.GetUtcNow():r}";
            _respond(context.Response);
            await _work();
            if (context.Response.StatusCode is not (204 or 304))
            {
                await context.Response.WriteAsync($"body {_requests.Count}", context.RequestAborted);
            }
        });
        await _origin.StartAsync(Cancellation);
    }

    public ValueTask DisposeAsync()
    {
        _machine.Dispose();
        return _origin.DisposeAsync();
    }

    [Fact]
    public async Task The_parts_of_a_key_fill_the_URL_and_another_key_is_not_found_without_a_request()
    {
        await using OriginNode node = Start(""" "KeyTemplate": "{id}/{w}x{h}" """, "/img/{id}?w={w}&h={h}");

        (await node.GetAsync("7/20x10&h=9")).ShouldBe("body 1");
        (await node.GetAsync("7")).ShouldBe("NotFound");

        _requests.ShouldHaveSingleItem().Target.ShouldBe("/img/7?w=20&h=10%26h%3D9");
    }

    [Theory]
    [InlineData("/{key}", 1)]
    [InlineData("/{+key}", 0)]
    [InlineData("/?name={key}", 0)]
    public async Task A_missing_key_whose_slashes_were_encoded_logs_one_hint(string path, int hints)
    {
        await using OriginNode node = Start(path: path);
        _respond = response => response.StatusCode = 404;

        foreach (string key in (string[])["tom", "cats/tom", "cats/ann"]) await node.GetAsync(key);

        node.Log.GetSnapshot().Count(line => line.Message.Contains("{+key}")).ShouldBe(hints);
    }

    [Fact]
    public async Task Headers_take_their_values_from_the_configuration_files_and_variables()
    {
        _machine.WithVariable("API_KEY", "k3y");
        await using OriginNode node = Start("""
            "Headers": {"Authorization": "Bearer {file:token}", "X-Key": "{env:API_KEY}", "User-Agent": "shop/1"}
            """);

        await node.GetAsync("k");

        HeaderDictionary sent = _requests[0].Headers;
        $"{sent["Authorization"]}|{sent["X-Key"]}|{sent["User-Agent"]}".ShouldBe("Bearer first-secret|k3y|shop/1");
    }

    [Fact]
    public async Task A_replaced_token_is_used_without_a_restart_and_an_unusable_one_is_reported()
    {
        await using OriginNode node = Start(WithToken);
        _machine.WithFile("token", "second-secret");
        _time.Advance(TimeSpan.FromSeconds(2));
        await node.GetAsync("a");

        _machine.WithFile("token", "third-secret\r\nX-Admin: yes");
        _time.Advance(TimeSpan.FromSeconds(2));
        await node.GetAsync("b");

        _requests.ShouldAllBe(request => request.Headers["Authorization"] == "Bearer second-secret");
        HealthProblem problem = node.Problems.ShouldHaveSingleItem();
        problem.Code.ShouldBe(HealthProblem.UnusableFile);
        string.Concat([problem.Message, .. node.Log.GetSnapshot().Select(line => line.Message)])
            .ShouldNotContain("-secret");
    }

    [Fact]
    public async Task A_load_that_is_running_while_its_token_is_replaced_succeeds()
    {
        await using OriginNode node = Start(WithToken);
        _work = () =>
        {
            _machine.WithFile("token", "second-secret");
            _time.Advance(TimeSpan.FromSeconds(2));
            return Task.CompletedTask;
        };

        (await node.GetAsync("k")).ShouldBe("body 1");
    }

    [Theory]
    [InlineData(401, "body 1")]
    [InlineData(403, "LoadFailed")]
    public async Task With_credentials_only_a_401_keeps_the_stale_fallback(int status, string expected)
    {
        await using OriginNode node = Start($""" {WithToken}, "StaleIfError": "1h" """);
        await node.GetAsync("k");
        _time.Advance(TimeSpan.FromSeconds(61));
        _respond = response => response.StatusCode = status;

        (await node.GetAsync("k")).ShouldBe(expected);
    }

    [Theory]
    [InlineData("http", "Authorization: Bearer {file:token}", false)]
    [InlineData("http", "X-Api-Key: literal", false)]
    [InlineData("https", "Authorization: Bearer {file:token}", true)]
    [InlineData("http", "Accept: text/csv", true)]
    public void Credentials_pass_a_proxy_only_when_they_are_encrypted(string scheme, string header, bool isAllowed)
    {
        string groups = $"g={scheme}://origin.example/{{key}};headers={header}";
        ConfiguredGroup group = _machine.OptionsOf("--groups", groups).Groups[0];

        group.GetHttpOptions().AllowsProxy.ShouldBe(isAllowed);
    }

    [Fact]
    public void The_origins_version_covers_the_templates_and_plain_headers_but_no_credential()
    {
        string token = Path.Combine(_machine.Directory, "token");
        string[] versions =
        [
            Version("/a/{key}"),
            Version("/b/{key}"),
            Version("/a/{+key}"),
            Version("/a/{key};key-template=v1/{key}"),
            Version("/a/{key};headers=Accept: text/csv"),
            Version("/a/{key};headers=Accept: text/html"),
            Version("/a/{key};headers=X-Tenant: {file:token}"),
            Version("/a/{key};headers=X-Tenant: shop-{file:token}"),
        ];

        versions.ShouldBeUnique();
        versions.ShouldAllBe(version => !version.Contains(File.ReadAllText(token).Trim()));
        Version("/a/{key};headers=Authorization: Bearer {file:token}").ShouldBe(versions[0]);
        Version("/a/{key};headers=Authorization: Basic amF5").ShouldBe(versions[0]);

        string Version(string origin)
        {
            using var groups = new ServerGroups(_machine.OptionsOf("--groups", $"g={Address}{origin}"), _time);
            return groups.All.Single(group => group.Name is "g").OriginVersion.ShouldNotBeNull();
        }
    }

    [Theory]
    [InlineData("postgres://jay:new@db/blue", false)]
    [InlineData("postgres://jay:old@db/green", true)]
    [InlineData("postgres://blue:old@db", false)]
    [InlineData("Host=db;Username=jay;Database=blue;Options=-c search_path=green", true)]
    public void A_replaced_connection_file_changes_the_origins_version_only_for_another_database(
        string url, bool isChanged)
    {
        _machine.WithFile("url", "postgres://jay:old@db/blue");
        ServerOptions options = _machine.OptionsOf("--groups", "g=postgres;connection-file=url;query=SELECT @key");
        using var groups = new ServerGroups(options, _time);

        _machine.WithFile("url", url);
        groups.ReloadSecrets("g", mayUpdate: () => true);
        groups.ReloadSecrets("g", mayUpdate: () => true);

        groups.UpdateOriginVersion(groups.All.Single(group => group.Name is "g")).ShouldBe(isChanged);
    }

    [Theory]
    [InlineData("Cache-Groups", "\"a\", \"the \\\"tag\\\", b\";v=\"x,y\", \"c\"", "the \"tag\", b", 200)]
    [InlineData("Surrogate-Key", "a  tag\tb", "tag", 200)]
    [InlineData("Surrogate-Key", "tag, b", "tag", 200)]
    [InlineData("Surrogate-Key", "a Zürich", "Zürich", 200)]
    [InlineData("Cache-Tag", "a, tag,b", "tag", 200)]
    [InlineData("Cache-Tag", "tag", "tag", 404)]
    public async Task A_purge_removes_exactly_the_values_that_the_origin_has_tagged(
        string header, string list, string tag, int status)
    {
        await using OriginNode node = Start();
        _respond = response =>
        {
            response.StatusCode = status;
            response.Headers[header] = list;
        };

        await ShouldReloadOnlyAfterPurgeAsync(node, tag);
    }

    [Fact]
    public async Task A_value_with_hundreds_of_tags_is_cached_and_purged_precisely()
    {
        await using OriginNode node = Start();
        string list = string.Join(' ', Enumerable.Range(0, 300).Select(i => $"product-category-{i}"));
        _respond = response => response.Headers["Surrogate-Key"] = list;

        await ShouldReloadOnlyAfterPurgeAsync(node, "product-category-299");
    }

    [Theory]
    [InlineData("Surrogate-Key", 400, 1)]
    [InlineData("Surrogate-Key", 1, 300)]
    [InlineData("Cache-Groups", 2, 1)] // This header needs commas.
    public async Task A_value_whose_tags_cannot_be_stored_is_served_but_not_cached(string header, int count, int length)
    {
        await using OriginNode node = Start();
        string list = string.Join(' ', Enumerable.Range(0, count).Select(i => $"{i}".PadRight(length, 'x')));
        _respond = response => response.Headers[header] = list;

        (await node.GetAsync("k")).ShouldBe("body 1");
        (await node.GetAsync("k")).ShouldBe("body 2");

        node.Log.GetSnapshot().ShouldHaveSingleItem().Message.ShouldContain("not cached");
    }

    [Fact]
    public async Task A_purge_during_a_load_keeps_its_value_out_of_the_cache()
    {
        await using OriginNode node = Start();
        _respond = response => response.Headers["Cache-Tag"] = "tag";
        _work = async () => await node.Group.RemoveByTagAsync("tag", CancellationToken.None);
        await node.GetAsync("k");
        _work = () => Task.CompletedTask;

        (await node.GetAsync("k")).ShouldBe("body 2");
    }

    [Theory]
    [InlineData("W/\"1\"", "a", "body 1")]
    [InlineData("\"1\"", "", "body 1")]
    [InlineData("\"2\"", "a", "body 3")]
    [InlineData("\"1\"", "a b", "body 3")]
    public async Task A_304_for_another_ETag_or_other_tags_repeats_the_load_without_conditions(
        string entityTag, string tags, string expected)
    {
        await using OriginNode node = Start();
        _respond = response =>
        {
            bool isConditional = response.HttpContext.Request.Headers.IfNoneMatch.Count > 0;
            response.StatusCode = isConditional ? 304 : 200;
            response.Headers.ETag = isConditional ? entityTag : "W/\"1\"";
            response.Headers["Surrogate-Key"] = isConditional ? tags : "a";
        };
        await node.GetAsync("k");
        _time.Advance(TimeSpan.FromSeconds(61));

        (await node.GetAsync("k")).ShouldBe(expected);

        // The value has its tag in any case.
        await node.Group.RemoveByTagAsync("a", Cancellation);
        (await node.GetAsync("k")).ShouldNotBe(expected);
    }

    [Theory]
    [InlineData(401, "", "The origin responded with 401 Unauthorized.")]
    [InlineData(403, "", $"The origin responded with 403 Forbidden. {OriginErrors.NotFoundHint}.")]
    [InlineData(200, """ "MaxValueSize": "1B" """, "The origin's response has more than 1 bytes (max-value-size).")]
    [InlineData(302, "", "The origin redirected. The group may need the final URL in From.")]
    public async Task A_client_learns_the_cause_of_a_failure_but_no_body_and_no_address(
        int status, string options, string cause)
    {
        await using OriginNode node = Start(options);
        _respond = response =>
        {
            response.StatusCode = status;
            response.Headers.Location = "http://127.0.0.1:1/internal";
        };

        var failure = await Should.ThrowAsync<CacheException>(async () => await node.Group.GetAsync("k", Cancellation));

        ApiError.From(failure.Failure).Explain(failure).ShouldBe($"The value could not be loaded. {cause}");
    }

    [Fact]
    public async Task A_204_is_an_empty_value()
    {
        await using OriginNode node = Start();
        _respond = response => response.StatusCode = 204;

        (await node.GetAsync("k")).ShouldBe("");
        (await node.GetLifetimeAsync("k")).ShouldBe(60);
    }

    [Theory]
    [InlineData(429, "5", 5)]
    [InlineData(503, "Sun, 01 Mar 2026 12:00:07 GMT", 7)]
    [InlineData(503, "86400", 60)]
    public async Task Retry_After_pauses_the_loads_of_that_key_for_at_most_a_minute(
        int status, string header, int seconds)
    {
        await using OriginNode node = Start();
        _respond = response =>
        {
            response.StatusCode = status;
            response.Headers.RetryAfter = header;
        };
        await node.GetAsync("k");
        _respond = _ => { };

        _time.Advance(TimeSpan.FromSeconds(seconds - 1));
        var paused = await Should.ThrowAsync<CacheException>(async () => await node.Group.GetAsync("k", Cancellation));
        paused.Message.ShouldContain($"{status}");
        (await node.GetAsync("other")).ShouldBe("body 2");

        _time.Advance(TimeSpan.FromSeconds(1));
        (await node.GetAsync("k")).ShouldBe("body 3");
    }

    [Theory]
    [InlineData("public, max-age=0, must-revalidate", 3600)]
    [InlineData("no-cache", 3600)]
    [InlineData("max-age=86400", 3600)]
    [InlineData("private, max-age=60", 0)]
    [InlineData("no-store", 0)]
    public async Task The_groups_lifetime_can_override_all_headers_but_private_and_no_store(string control, int seconds)
    {
        await using OriginNode node = Start(""" "TimeToLive": "1h", "OverrideCacheHeaders": true """);
        _respond = response => response.Headers.CacheControl = control;

        (await node.GetLifetimeAsync("k")).ShouldBe(seconds);
    }

    [Theory]
    [InlineData(""" "TimeToLive": "1h" """, "max-age=0", true)]
    [InlineData(""" "TimeToLive": "1h" """, "max-age=0, stale-while-revalidate=60", false)]
    [InlineData(""" "TimeToLive": "1h", "OverrideCacheHeaders": false """, "max-age=0", false)]
    [InlineData("", "max-age=0", false)]
    public async Task Headers_that_defeat_the_groups_lifetime_are_reported_while_they_last(
        string options, string control, bool isReported)
    {
        await using OriginNode node = Start(options);
        _respond = response =>
        {
            response.Headers.CacheControl = control;
            response.Headers.ETag = "\"1\"";
        };
        await node.GetAsync("a");
        await node.GetAsync("b");

        node.Problems.Select(each => each.Code).ShouldBe(isReported ? [HealthProblem.UncachedOrigin] : []);
        _respond = _ => { };
        await node.GetAsync("c");
        node.Problems.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("max-age=0", "override-cache-headers")]
    [InlineData("no-store", "no-store")]
    [InlineData("max-age=60", null)]
    public async Task The_check_says_if_a_value_would_not_be_cached(string control, string? note)
    {
        _respond = response => response.Headers.CacheControl = control;
        ServerOptions options = _machine.OptionsOf("--groups", $"g={Address}/{{a}}/{{b}};key-template={{a}}-{{b}}");
        await using var output = new StringWriter();

        (await LoaderChecker.RunCheckCommandAsync(options, output, _time)).ShouldBe(ExitCodes.Ok);

        _requests.ShouldHaveSingleItem().Target.ShouldBe("/0/0");
        if (note is null) $"{output}".ShouldNotContain("note");
        else $"{output}".ShouldMatch($"note +g: .*{note}");
    }

    [Theory]
    [InlineData("max-age=2, stale-while-revalidate=600", "0", 600)]
    [InlineData("max-age=2, stale-while-revalidate=600", "12", 590)]
    [InlineData("s-maxage=0, stale-while-revalidate=600", "0", 600)]
    [InlineData("max-age=2, stale-while-revalidate=600, must-revalidate", "0", null)]
    [InlineData("no-cache, stale-while-revalidate=600", "0", null)]
    [InlineData("max-age=2", "0", null)]
    public async Task Stale_while_revalidate_is_passed_on_unless_revalidation_is_required(
        string control, string age, int? seconds)
    {
        _respond = response =>
        {
            response.Headers.CacheControl = control;
            response.Headers.Age = age;
        };
        using var groups = new ServerGroups(_machine.OptionsOf("--groups", $"g={Address}/{{key}}"), _time);

        CacheLoader loader = groups.All.Single(group => group.Name is "g").Loader!;
        LoadResult result = await loader("k", new LoadContext("g", isRefresh: false), Cancellation);

        (result.StaleWhileRevalidate?.TotalSeconds).ShouldBe(seconds);
    }

    [Theory]
    [InlineData(""" "From": "" """, "is empty")]
    [InlineData(""" "From": "http://h/{id}" """, "has {id}")]
    [InlineData(""" "From": "http://h/{id}/{hight}", "KeyTemplate": "{id}/{height}" """, "has {hight}")]
    [InlineData(""" "From": "http://h/{a}", "KeyTemplate": "{a}{b}" """, "KeyTemplate")]
    [InlineData(""" "From": "http://h/{a}", "KeyTemplate": "x{a}", "CheckKey": "7" """, "must match")]
    [InlineData(""" "From": "http://h/{id}{?w,h}", "KeyTemplate": "{id}/{w}x{h}" """, "has {?w,h}")]
    [InlineData(""" "From": "http://h/{/key}?token=first-secret" """, "has {/key}")]
    [InlineData(""" "From": "file:.", "KeyTemplate": "x{a}" """, "needs a web server or a database")]
    [InlineData(""" "From": "file:.", "Headers": {"Accept": "x"} """, "needs a web server")]
    [InlineData(""" "From": "https://h/{key}", "CaFile": "token" """, "has no certificate")]
    [InlineData(""" "From": "http://h/{key}", "Headers": {"Range": "bytes=0-1"} """, "only the node")]
    [InlineData(""" "From": "http://h/{key}", "Headers": {"A": "x\nB: first-secret"} """, "line break")]
    [InlineData(""" "From": "http://h/{key}", "Headers": ["A B: first-secret"] """, "not a header")]
    [InlineData(""" "From": "http://h/{key}", "Headers": "first-secret" """, "needs a name and a value")]
    [InlineData(""" "From": "http://h/{key}", "Headers": {"A": "Bearer ${TOKEN}"} """, "{env:NAME}")]
    [InlineData(""" "From": "http://h/{key}", "Headers": {"A": "{env:UNSET}"} """, "not in the environment")]
    [InlineData(""" "From": "http://h/{key}", "Headers": {"A": "{file:none}"} """, "does not exist")]
    [InlineData(""" "From": "postgres://jay:12/first-secret@h/db", "Query": "SELECT @key" """, "percent-encoded")]
    [InlineData(""" "From": "mysql://h/db", "KeyTemplate": "{a}", "Query": "SELECT @a, @b" """, "has @b")]
    public void A_mistake_in_an_origins_settings_gets_one_error_without_a_credential(string settings, string part)
    {
        string error = _machine.ErrorsOf("--groups", $"{{\"g\": {{{settings}}}}}").ShouldHaveSingleItem();

        error.ShouldContain(part);
        error.ShouldNotContain("first-secret");
    }

    [Fact]
    public void A_file_may_name_its_schema_and_unset_an_origin_with_null()
    {
        _machine.WithFile("c.json", """{"$schema": "cache.schema.json", "Groups": {"g": {"From": null}}}""");

        _machine.OptionsOf("--config", "c.json").Groups.ShouldHaveSingleItem().HasOrigin.ShouldBeFalse();
    }

    [Theory]
    [InlineData("""["a b", 7, null]""", "a b|7")]
    [InlineData("""{a,"b c","d\"e"}""", "a|b c|d\"e")]
    [InlineData("{}", "")]
    [InlineData("a, b\nc", "a|b|c|a, b\nc")]
    [InlineData("Home Office  ", "Home|Office|Home Office")]
    [InlineData("one", "one")]
    [InlineData(" ", "")]
    [InlineData("""["a", ["b"]]""", "a|\0")]
    [InlineData("""["a", """, "\0")]
    [InlineData("{{a},{b}}", "\0")]
    public void A_column_lists_tags_as_JSON_as_an_array_or_as_text(string column, string tags) =>
        string.Join('|', OriginTags.FromColumn(Encoding.UTF8.GetBytes(column))).ShouldBe(tags);

    [Fact]
    public void A_text_column_that_is_too_long_for_one_tag_keeps_the_tags_of_its_words()
    {
        string[] words = [new('a', 200), new('é', 30)];

        OriginTags.FromColumn(Encoding.UTF8.GetBytes(string.Join(' ', words))).ShouldBe(words);
    }

    private async Task ShouldReloadOnlyAfterPurgeAsync(OriginNode node, string tag)
    {
        await node.GetAsync("k");
        await node.Group.RemoveByTagAsync("unrelated", Cancellation);
        await node.GetAsync("k");
        _requests.Count.ShouldBe(1);

        await node.Group.RemoveByTagAsync(tag, Cancellation);
        await node.GetAsync("k");
        _requests.Count.ShouldBe(2);
    }

    private OriginNode Start(string options = "", string path = "/{key}") =>
        new(_machine, $$"""{"g": {"From": "{{Address}}{{path}}", "JitterRatio": 0, {{options}} } }""", _time);
}
