using System.IO.Compression;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Loading;
using Pinyon.Reports;
using Pinyon.Server.Api;
using Pinyon.Server.Configuration;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests a group in virtual time before web servers that respond like GitHub, Rails, Laravel or S3.</summary>
public sealed class OriginQuirkTests : IAsyncLifetime
{
    private const string WithToken = ";headers=X-Api-Key: {file:token}";
    private const string Rails = "Cache-Control: max-age=0, private, must-revalidate";
    private const string Archive = "200|Content-Encoding: gzip|Cache-Control: no-transform|Content-Type: text/plain";

    private readonly FakeTimeProvider _time = new(new DateTimeOffset(2026, 3, 1, 12, 0, 0, TimeSpan.Zero));
    private readonly TestMachine _machine = new TestMachine().WithFile("token", "test-key");
    private readonly ScriptedOrigin _origin;
    private readonly ScriptedOrigin _other;

    public OriginQuirkTests()
    {
        _origin = new ScriptedOrigin(_time);
        _other = new ScriptedOrigin(_time);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => await Task.WhenAll(_origin.StartAsync(), _other.StartAsync());

    public async ValueTask DisposeAsync()
    {
        _machine.Dispose();
        await _origin.DisposeAsync();
        await _other.DisposeAsync();
    }

    [Fact]
    public async Task A_redirect_to_a_login_page_is_an_outage_and_fails_the_check()
    {
        await using OriginNode node = Start($"{WithToken};stale-if-error=1h");
        await node.GetAsync("7");
        _origin.Respond = request => request.Target is "/login" ? "200" : "302|Location: /login";
        _time.Advance(TimeSpan.FromSeconds(61));

        (await node.GetAsync("7")).ShouldBe("body 1");
        (await node.GetErrorAsync("8")).ShouldMatch("credentials.*redirect-targets");
        (await CheckAsync(WithToken)).ShouldMatch("FAILED.*redirect-targets");
        _origin.Requests.ShouldNotContain(request => request.Target == "/login");
    }

    [Theory]
    [InlineData("/api/{key}", WithToken, "302|Location: /api/v2/end", true)]
    [InlineData("/api/{key}", WithToken, "301|Location: /repositories/end", true)]
    [InlineData("/api/{key}", "", "302|Location: /other/end", true)]
    [InlineData("/api/{key}", WithToken + ";redirect-targets=/a/ /other/", "307|Location: /other/end", true)]
    [InlineData("/api/{key}", WithToken, "303|Location: /api2/end", false)]
    [InlineData("/api/{key}", WithToken, "302|Location: /api/..%2Fend", false)]
    [InlineData("/{key}", WithToken, "302|Location: /end", false)]
    [InlineData("/api/{key}?access_token=abc", "", "302|Location: /end", false)]
    [InlineData("/api/?id={key}&apiKey=abc", "", "302|Location: /end", false)]
    [InlineData("/api/?key={key}&kind=token", "", "302|Location: /end", true)]
    [InlineData("/{key}", WithToken + ";redirect-targets=/", "302|Location: /end", true)]
    public async Task With_credentials_a_temporary_redirect_must_stay_in_the_folder_or_be_allowed(
        string path, string options, string redirect, bool isFollowed)
    {
        await using OriginNode node = Start(options, path);
        _origin.Respond = request => request.Target.EndsWith("end", StringComparison.Ordinal) ? "200" : redirect;

        (await node.GetAsync("7")).ShouldBe(isFollowed ? "body 2" : "LoadFailed");

        _origin.Requests.Select(request => $"{request.Headers["X-Api-Key"]}").Distinct().ShouldHaveSingleItem();
    }

    [Fact]
    public async Task A_signed_URL_is_followed_once_it_is_allowed_and_gets_none_of_the_groups_headers()
    {
        const string Signed = "/bucket/s3cr3t%2Fa%20b?X-Amz-Credential=s3cr3t%2F2026&sig=a%2Bb%3D";
        string other = _other.Address.Replace("127.0.0.1", "localhost");
        _origin.Respond = _ => $"302|Location: {other}{Signed}";
        string refusal = await CheckAsync(WithToken);
        refusal.ShouldContain($"redirect-targets={other}/");
        refusal.ShouldContain("none of the group's headers");
        refusal.ShouldNotContain("s3cr3t");
        _other.Requests.ShouldBeEmpty();

        await using var node = new OriginNode(_machine, $$"""
            {"g": {"From": "{{_origin.Address}}/api/{key}", "RedirectTargets": ["{{other}}/bucket"],
                   "Headers": {"X-Api-Key": "{file:token}", "X-Tenant": "blue", "User-Agent": "shop"} } }
            """, _time);

        (await node.GetAsync("7")).ShouldBe("body 1");
        ScriptedOrigin.Request sent = _other.Requests.ShouldHaveSingleItem();
        sent.Target.ShouldBe(Signed);
        sent.Headers.Keys.Except(["traceparent"])
            .ShouldBe(["Host", "User-Agent", "Accept-Encoding"], ignoreOrder: true);
        $"{sent.Headers.UserAgent}".ShouldBe("pinyon");
    }

    [Theory]
    [InlineData("302|Location: https://127.0.0.1/api/s3cr3t", "final URL in From", "From")]
    [InlineData("302|Location: http://localhost:1/s3cr3t", "redirect-targets=http://localhost:1/ ", "redirect-targets")]
    [InlineData("302|Location: /media/a/s3cr3t?sig=/s3cr3t/", "redirect-targets=/media/a/ ", "redirect-targets")]
    [InlineData("302|Location: /media/sig=s3cr3t/a", "redirect-targets=/media/ ", "redirect-targets")]
    [InlineData("403", "not-found-statuses=403", "not-found-statuses=403")]
    [InlineData(Archive, "content-encoding=keep", "content-encoding=keep")]
    [InlineData("200|Content-Encoding: compress", "content-encoding=keep", "content-encoding=keep")]
    public async Task A_failure_that_a_line_prevents_names_it_to_operators_and_its_option_to_clients(
        string response, string line, string option)
    {
        _origin.Respond = _ => response;

        LoadResult result = await LoadAsync(WithToken, validator: null);

        HealthProblem problem = OriginJudge.Describe("g", origin: null, new OriginState(result.Fault, result.Message));
        problem.Message.ShouldContain(line);
        problem.Message.ShouldNotContain("s3cr3t");
        problem.Advice.ShouldBe(HealthProblem.GetFix(HealthProblem.OriginQuirk));
        string cause = LoadFailureCauses.Find(result.Message).ShouldNotBeNull();
        cause.ShouldContain(option);
        cause.ShouldNotContain("/");
    }

    [Fact]
    public async Task An_unreachable_target_is_named_without_its_path_and_query()
    {
        string target = $"http://127.0.0.1:{Ports.Next()}";
        await using OriginNode node = Start($";redirect-targets={target}");
        _origin.Respond = _ => $"302|Location: {target}/s3cr3t?sig=s3cr3t";

        string error = await node.GetErrorAsync("7");

        error.ShouldContain($"redirect to {target}");
        error.ShouldNotContain("s3cr3t");
    }

    [Theory]
    [InlineData("", "LoadFailed")]
    [InlineData(" /api/", "body 2")]
    public async Task Another_host_cannot_direct_the_groups_headers_back_to_the_origin(string more, string expected)
    {
        await using OriginNode node = Start($"{WithToken};redirect-targets={_other.Address}{more}");
        _origin.Respond = request => request.Target is "/api/7" ? $"302|Location: {_other.Address}/a" : "200";
        _other.Respond = _ => $"301|Location: {_origin.Address}/api/admin";

        (await node.GetAsync("7")).ShouldBe(expected);

        _origin.Requests.Count(request => request.Headers.ContainsKey("X-Api-Key")).ShouldBe(1);
    }

    [Fact]
    public async Task A_new_key_keeps_the_cached_value_for_its_lifetime_but_does_not_renew_it()
    {
        await using OriginNode node = Start(WithToken);
        _origin.Respond = request => $"{(request.Headers.IfNoneMatch.Count > 0 ? 304 : 200)}|ETag: \"1\"";
        await node.GetAsync("7");
        _time.Advance(TimeSpan.FromSeconds(61));
        (await node.GetAsync("7")).ShouldBe("body 1");

        _machine.WithFile("token", "live-key");
        _time.Advance(TimeSpan.FromSeconds(2));
        (await node.GetAsync("7")).ShouldBe("body 1");
        _time.Advance(TimeSpan.FromSeconds(61));
        (await node.GetAsync("7")).ShouldBe("body 3");
        _time.Advance(TimeSpan.FromSeconds(61));
        (await node.GetAsync("7")).ShouldBe("body 3");
    }

    [Theory]
    [InlineData("", "\"1\"\n\nmax-age=9\n", true)]
    [InlineData("", "\"1\"\n\nmax-age=9\n\n5ee7", true)]
    [InlineData(WithToken, "\"1\"\n\nmax-age=9\n", false)]
    [InlineData("", "\"1\"\n\nmax-age=9, no-transform\n", false)]
    public async Task A_validator_of_the_previous_release_is_used_unless_it_could_renew_a_wrong_value(
        string options, string validator, bool isUsed)
    {
        _origin.Respond = request => request.Headers.IfNoneMatch == "\"1\"" ? "304" : "200|Cache-Control: max-age=9";

        LoadResult result = await LoadAsync(options, validator);

        $"{result.Status} {result.TimeToLive?.TotalSeconds}".ShouldBe(isUsed ? "NotModified 9" : "Found 9");
    }

    [Fact]
    public async Task A_validator_is_the_same_on_all_nodes_and_makes_no_request_of_the_previous_release_conditional()
    {
        _origin.Respond = _ => "200|ETag: \"1\"|Cache-Control: max-age=9";

        LoadResult result = await LoadAsync(WithToken, validator: null);

        // Release 0.3.0 sends conditions only if a validator has at least four lines.
        result.Validator.ShouldBe("\"1\"\t\tmax-age=9\t\t\t\t\t9DCD6890");
    }

    [Fact]
    public void Credentials_and_the_options_that_keep_the_values_are_no_part_of_the_stamp()
    {
        const string Released = "61DD5597870807EA";
        const string Others =
            ";override-cache-headers=no-store;not-found-statuses=403;redirect-targets=/;cdn-max-age=on";

        Stamp(WithToken + Others).ShouldBe(Released);
        new[] { Released, Stamp(";content-encoding=keep"), Stamp(";content-encoding=decode") }.ShouldBeUnique();

        string Stamp(string options)
        {
            string group = $"g=https://origin.example/items/{{key}}{options}";
            using var groups = new ServerGroups(_machine.OptionsOf("--groups", group), _time);
            return $"{groups.All.Single(each => each.Name is "g").OriginStamp:X16}";
        }
    }

    [Fact]
    public async Task After_a_compressed_response_with_no_transform_the_origin_is_asked_for_identity()
    {
        await using OriginNode node = Start();
        _origin.Respond = request => request.Headers.AcceptEncoding == "identity" ? "200" : Archive;
        _origin.Body = request => request.Headers.AcceptEncoding == "identity" ? null : Compress("tar");

        (await node.GetAsync("a")).ShouldBe("body 2");
        (await node.GetAsync("b")).ShouldBe("body 3");

        // The result for a key does not depend on the loads of other keys.
        _origin.Respond = _ => "200|Content-Encoding: gzip";
        _origin.Body = _ => Compress("page");
        (await node.GetAsync("c")).ShouldBe("page");
    }

    [Fact]
    public async Task An_object_that_stays_encoded_fails_until_an_option_keeps_or_decodes_it()
    {
        _origin.Respond = _ => Archive;
        _origin.Body = _ => Compress("tar");

        (await CheckAsync()).ShouldMatch("FAILED.*content-encoding=keep.*content-encoding=decode");
        LoadResult kept = await LoadAsync(";content-encoding=keep", validator: null);
        LoadResult decoded = await LoadAsync(";content-encoding=decode", validator: null);

        kept.Bytes.ToArray().ShouldBe(Compress("tar"));
        decoded.Bytes.ToArray().ShouldBe("tar"u8.ToArray());
        (kept.ContentType, decoded.ContentType).ShouldBe(("application/gzip", "text/plain"));
        _origin.Requests.Skip(1).Select(request => $"{request.Headers.AcceptEncoding}")
            .ShouldBe(["identity", "identity", "identity"]);
    }

    [Theory]
    [InlineData("200|Content-Encoding: aws-chunked|Cache-Control: no-transform", false)]
    [InlineData("200|Content-Encoding: UTF-8", false)]
    [InlineData("200|Content-Encoding: gzip, aws-chunked", true)]
    [InlineData("203", false)]
    public async Task Mislabelled_encodings_and_the_status_203_yield_the_value(string response, bool isCompressed)
    {
        await using OriginNode node = Start();
        _origin.Respond = _ => response;
        _origin.Body = _ => isCompressed ? Compress("value") : "value"u8.ToArray();

        (await node.GetAsync("k")).ShouldBe("value");
    }

    [Theory]
    [InlineData(Rails, "", 0)]
    [InlineData(Rails, ";override-cache-headers=on", 0)]
    [InlineData(Rails, ";override-cache-headers=private", 60)]
    [InlineData("Cache-Control: no-cache, private", ";override-cache-headers=no-store", 60)]
    [InlineData("Cache-Control: private, no-store", ";override-cache-headers=private", 0)]
    [InlineData("Cache-Control: private, no-store", ";override-cache-headers=no-store", 60)]
    [InlineData("Vary: *", ";override-cache-headers=private", 0)]
    [InlineData("Cache-Control: no-cache=\"set-cookie\", max-age=9", "", 9)]
    [InlineData("Cache-Control: no-cache=\"set-cookie\", no-cache, max-age=9", "", 0)]
    [InlineData("Surrogate-Control: no-store|Cache-Control: max-age=9", "", 0)]
    [InlineData("CDN-Cache-Control: no-store", ";override-cache-headers=private", 0)]
    [InlineData("CDN-Cache-Control: private|Cache-Control: max-age=9", "", 0)]
    [InlineData("Surrogate-Control: max-age=500|Cache-Control: max-age=9", "", 9)]
    [InlineData("Surrogate-Control: max-age=500|Cache-Control: no-cache", ";cdn-max-age=on", 500)]
    [InlineData("Surrogate-Control: max-age=500+30, content=\"ESI/1.0\"", ";cdn-max-age=on", 500)]
    [InlineData("Surrogate-Control: content=\"ESI/1.0\"|Cache-Control: max-age=9", ";cdn-max-age=on", 9)]
    [InlineData("CDN-Cache-Control: max-age=400|Surrogate-Control: max-age=500|Age: 10", ";cdn-max-age=on", 390)]
    [InlineData("CDN-Cache-Control: max-age=500|Cache-Control: private", ";cdn-max-age=on", 0)]
    [InlineData("Surrogate-Control: max-age=500|Cache-Control: no-store", ";cdn-max-age=on", 0)]
    [InlineData("Surrogate-Control: max-age=500|" + Rails, ";cdn-max-age=on;override-cache-headers=private", 500)]
    public async Task The_headers_and_the_options_decide_the_lifetime(string headers, string options, int seconds)
    {
        await using OriginNode node = Start(options);
        _origin.Respond = _ => $"200|{headers}";

        (await node.GetLifetimeAsync("k")).ShouldBe(seconds);
    }

    [Fact]
    public async Task A_304_without_headers_renews_the_lifetime_for_CDNs()
    {
        await using OriginNode node = Start(";cdn-max-age=on");
        _origin.Respond = _ => "200|ETag: \"1\"|Cache-Control: no-cache|Surrogate-Control: max-age=20";
        await node.GetAsync("k");
        _origin.Respond = _ => "304";
        _time.Advance(TimeSpan.FromSeconds(21));

        (await node.GetLifetimeAsync("k")).ShouldBe(20);
    }

    [Theory]
    [InlineData(Rails, "", "override-cache-headers=private")]
    [InlineData(Rails, ";override-cache-headers=on", "override-cache-headers=private")]
    [InlineData("Cache-Control: no-store", ";override-cache-headers=private", "override-cache-headers=no-store")]
    [InlineData("Cache-Control: max-age=0", "", "override-cache-headers=on")]
    [InlineData("Cache-Control: no-cache|Surrogate-Control: max-age=500", "", "cdn-max-age=on")]
    public async Task A_group_that_stores_nothing_is_reported_with_the_line_that_helps(
        string headers, string options, string line)
    {
        _origin.Respond = _ => $"200|{headers}";

        (await FindProblemsAsync(options)).ShouldContain(line);
        (await CheckAsync(options)).ShouldMatch($"note.*{line}");

        (await FindProblemsAsync($";{line}")).ShouldBeEmpty();
        (await CheckAsync($";{line}")).ShouldNotContain("note");
        (await FindProblemsAsync(";override-cache-headers=off")).ShouldBeEmpty();
    }

    [Fact]
    public async Task Private_values_are_not_reported_while_the_group_stores_others()
    {
        await using OriginNode node = Start();
        _origin.Respond = request => request.Target is "/api/public" ? "200" : $"200|{Rails}";
        foreach (string key in (string[])["public", "a", "b", "c"]) await node.GetAsync(key);
        node.Problems.ShouldBeEmpty();

        _origin.Respond = _ => $"200|{Rails}";
        _time.Advance(TimeSpan.FromMinutes(12));
        foreach (string key in (string[])["public", "a"]) await node.GetAsync(key);

        node.Problems.ShouldHaveSingleItem();
    }

    [Theory]
    [InlineData($"200|{Rails}", "test-key")]
    [InlineData($"200|{Rails}", "live-key")]
    [InlineData("200|Cache-Control: max-age=0|ETag: \"1\"", "test-key")]
    [InlineData("403", "test-key")]
    [InlineData("403", "live-key")]
    public async Task A_quirk_is_reported_only_while_the_group_has_no_values_and_its_report_expires(
        string response, string token)
    {
        await using OriginNode node = Start($"{WithToken};ttl=1h;not-found-statuses=403");
        await node.GetAsync("warm");
        _machine.WithFile("token", token);
        _origin.Respond = _ => response;

        await ReadLaterAsync(minutes: 20);
        node.Problems.ShouldBeEmpty();
        await ReadLaterAsync(minutes: 60);
        node.Problems.ShouldHaveSingleItem();
        _time.Advance(TimeSpan.FromMinutes(11));
        node.Problems.ShouldBeEmpty();

        async Task ReadLaterAsync(int minutes)
        {
            _time.Advance(TimeSpan.FromMinutes(minutes));
            foreach (string key in (string[])["warm", "1", "2", "3", "4", "5"]) await node.GetAsync(key);
        }
    }

    [Fact]
    public async Task An_ignored_ETag_stays_reported_after_the_304_of_another_key_until_the_report_expires()
    {
        await using OriginNode node = Start();
        _origin.Respond = request => request.Target is "/api/page"
            ? "200|ETag: \"1-gzip\""
            : $"{(request.Headers.IfNoneMatch.Count > 0 ? 304 : 200)}|ETag: \"2\"";
        for (int round = 0; round < 2; round++)
        {
            _time.Advance(TimeSpan.FromSeconds(61));
            foreach (string key in (string[])["page", "image"]) await node.GetAsync(key);
        }

        node.Problems.ShouldHaveSingleItem().Message.ShouldContain("content-encoding=decode");
        _time.Advance(TimeSpan.FromMinutes(11));
        node.Problems.ShouldBeEmpty();
    }

    [Fact]
    public async Task The_check_notes_an_unused_lifetime_for_CDNs_and_shows_the_options_that_are_set()
    {
        _origin.Respond = _ => "200|Surrogate-Control: max-age=500";

        (await CheckAsync()).ShouldMatch("note.*cdn-max-age=on");
        (await FindProblemsAsync("")).ShouldBeEmpty();
        (await CheckAsync(";cdn-max-age=on;not-found-statuses=400 403"))
            .ShouldMatch("ok +g: .*cdn-max-age=on;not-found-statuses=400 403\\s*$");
    }

    [Fact]
    public async Task A_403_for_a_missing_key_names_the_option_that_makes_it_not_found()
    {
        const string Option = ";not-found-statuses=400 403";
        _origin.Respond = _ => "403";
        (await CheckAsync()).ShouldMatch("FAILED.*not-found-statuses=403");
        (await CheckAsync(Option)).ShouldMatch("ok +g: .*has no key.*\nnote.*credentials");
        (await FindProblemsAsync(Option)).ShouldMatch("403.*not-found-statuses");

        await using OriginNode node = Start(Option);
        _origin.Requests.Clear();
        _origin.Respond = request => request.Target switch { "/api/a" => "200", "/api/b" => "404", _ => "403" };
        foreach (string key in (string[])["a", "1", "1", "2", "3", "4", "5"]) await node.GetAsync(key);

        (await node.GetAsync("b"), await node.GetAsync("1")).ShouldBe(("NotFound", "NotFound"));
        _origin.Requests.Count.ShouldBe(7);
        node.Problems.ShouldBeEmpty();
    }

    [Theory]
    [InlineData("403|Retry-After: 5", "body 1")]
    [InlineData("403|X-RateLimit-Remaining: 0", "body 1")]
    [InlineData("403|RateLimit-Remaining: 0", "body 1")]
    [InlineData("403|RateLimit: \"hour\";r=0;t=50", "body 1")]
    [InlineData("403|X-RateLimit-Remaining: 10|RateLimit: \"hour\";r=10", "NotFound")]
    public async Task A_rate_limit_is_an_outage_even_if_its_status_means_not_found(string response, string expected)
    {
        await using OriginNode node = Start(";stale-if-error=1h;not-found-statuses=403");
        await node.GetAsync("k");
        _origin.Respond = _ => response;
        _time.Advance(TimeSpan.FromSeconds(61));

        (await node.GetAsync("k")).ShouldBe(expected);
    }

    [Fact]
    public async Task A_client_can_tell_a_rate_limit_from_another_403()
    {
        foreach (string response in (string[])["403|X-RateLimit-Remaining: 0", "403"])
        {
            _origin.Respond = _ => response;

            string? cause = LoadFailureCauses.Find((await LoadAsync("", validator: null)).Message);

            OriginErrors.IsOverload(cause.ShouldNotBeNull()).ShouldBe(response is not "403");
        }
    }

    [Theory]
    [InlineData("403|Retry-After: 20", 20)]
    [InlineData("429|Retry-After: 86400", 60)]
    [InlineData("403|X-RateLimit-Remaining: 0", 1)]
    public async Task Rate_limits_for_three_keys_pause_the_whole_origin_for_a_bounded_time(string response, int seconds)
    {
        await using OriginNode node = Start();
        _origin.Respond = _ => response;
        foreach (string key in (string[])["a", "b", "c"]) await node.GetAsync(key);
        _origin.Respond = _ => "200";

        _time.Advance(TimeSpan.FromSeconds(seconds - 0.5));
        (await node.GetAsync("d")).ShouldBe("LoadFailed");
        _time.Advance(TimeSpan.FromSeconds(0.5));
        (await node.GetAsync("d")).ShouldBe("body 4");
    }

    [Fact]
    public async Task A_lasting_rate_limit_gets_ever_fewer_requests()
    {
        await using OriginNode node = Start();
        _origin.Respond = _ => "429";

        for (int second = 0; second < 200; second++)
        {
            await node.GetAsync($"{second}");
            _time.Advance(TimeSpan.FromSeconds(1));
        }

        // The requests are in the seconds 0, 1, 2, 4, 8, 16, 32, 64, 124 and 184.
        _origin.Requests.Count.ShouldBe(10);
    }

    [Theory]
    [InlineData("x x x x x")]
    [InlineData("x1 x2 a x3 x4")]
    public async Task The_limit_of_one_key_or_limits_between_successes_pause_no_other_key(string keys)
    {
        await using OriginNode node = Start();
        _origin.Respond = request => request.Target.Contains('x') ? "429" : "200";
        foreach (string key in keys.Split(' ')) await node.GetAsync(key);

        (await node.GetAsync("b")).ShouldBe("body 6");
    }

    [Theory]
    [InlineData(368, "body 1")]
    [InlineData(450, "body 2")]
    public async Task The_headers_have_space_for_all_tags_that_can_be_stored_and_for_more(int count, string second)
    {
        await using OriginNode node = Start();
        string tags = string.Join(' ', Enumerable.Range(0, count).Select(i => $"{i}".PadRight(255, 'x')));
        _origin.Respond = _ => $"200|Surrogate-Key: {tags}";

        (await node.GetAsync("k"), await node.GetAsync("k")).ShouldBe(("body 1", second));
    }

    [Fact]
    public async Task A_value_that_a_purge_has_discarded_is_not_reported_as_stored()
    {
        await using OriginNode node = Start();
        var purged = new TaskCompletionSource();
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _origin.Respond = _ =>
        {
            asked.SetResult();
            purged.Task.Wait(TimeSpan.FromSeconds(20));
            return "200|Cache-Tag: tag";
        };
        Task<CacheEntry?> read = node.Group.GetAsync("k", Cancellation).AsTask();
        await asked.Task;
        await node.Group.RemoveByTagAsync("tag", Cancellation);
        purged.SetResult();

        (await read).ShouldNotBeNull().Status.ShouldBe(CacheEntryStatus.Uncacheable);
    }

    [Theory]
    [InlineData(0, """{"g": NEW}""")]
    [InlineData(1, """{"g": NEW}""")]
    [InlineData(-1, """{"g": NEW}""")]
    [InlineData(0, """{"g": NEW, "mistake": {"TimeToLive": "soon"}}""")]
    [InlineData(0, """{"renamed": NEW}""")]
    [InlineData(0, """{"g": {}, "second": NEW}""")]
    public async Task A_token_that_changes_with_its_origin_never_reaches_the_old_one(int pollsAhead, string groups)
    {
        WriteConfiguration("""{"g": NEW}""", _origin);
        await using var node = new OriginNode(_machine.OptionsOf("--config", "cache.json"), _time);
        int key = 0;
        await PollAsync(3);

        if (pollsAhead >= 0) _machine.WithFile("token", "live-key");
        await PollAsync(pollsAhead);
        WriteConfiguration(groups, _other);
        await PollAsync(-pollsAhead);
        _machine.WithFile("token", "live-key");
        await PollAsync(5);
        WriteConfiguration("""{"g": NEW}""", _other);
        await PollAsync(3);
        _machine.WithFile("token", "next-key");
        await PollAsync(3);

        GetKeys(_origin).ShouldBe(["test-key"]);
        GetKeys(_other).ShouldBe(["live-key", "next-key"]);

        async Task PollAsync(int polls)
        {
            for (int i = 0; i < polls; i++)
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                (await node.GetAsync($"{key++}")).ShouldStartWith("body");
            }
        }

        static IEnumerable<string> GetKeys(ScriptedOrigin origin) =>
            origin.Requests.Select(request => $"{request.Headers["X-Api-Key"]}").Distinct();
    }

    [Fact]
    public async Task A_file_that_a_requested_reload_has_added_is_watched_and_guards_its_token_too()
    {
        _machine.WithVariable("PINYON__GROUPS__OTHER__FROM", $"{_other.Address}/{{key}}");
        await using var node = new OriginNode(_machine.OptionsOf(), _time);
        WriteSettings(_origin);
        node.Reloader.Request();
        _time.Advance(TimeSpan.FromSeconds(4));
        await node.GetAsync("a");

        WriteSettings(_other);
        _machine.WithFile("token", "live-key");
        _time.Advance(TimeSpan.FromSeconds(4));
        await node.GetAsync("b");

        $"{_origin.Requests.ShouldHaveSingleItem().Headers["X-Api-Key"]}".ShouldBe("test-key");
        $"{_other.Requests.ShouldHaveSingleItem().Headers["X-Api-Key"]}".ShouldBe("live-key");

        void WriteSettings(ScriptedOrigin origin) => _machine.WithFile("appsettings.json", $$"""
            {"Pinyon": {"Groups": {"g": {"From": "{{origin.Address}}/{key}", "Headers": "X-Api-Key: {file:token}"} } } }
            """);
    }

    [Theory]
    [InlineData("g=http://h/{key};override-cache-headers=on,private", 2)]
    [InlineData("g=http://h/{key};not-found-statuses=403,404s;ttl=1s,403", 3)]
    [InlineData("g=http://h/{key};redirect-targets=/a/,b=http://h/{key}", 2)]
    [InlineData("""{"g": {"From": "http://h/{key}", "NotFoundStatuses": [], "RedirectTargets": []}}""", 1)]
    public void Other_groups_may_follow_a_list_and_an_array_may_be_empty(string groups, int count) =>
        _machine.OptionsOf("--groups", groups).Groups.Count.ShouldBe(count);

    [Theory]
    [InlineData("http://h/{key};not-found-statuses=401,403", "spaces")]
    [InlineData("http://h/{key};NotFoundStatuses=401, 403;ttl=1s", "spaces")]
    [InlineData("http://h/{key};redirect-targets=/a/,/b/", "spaces")]
    [InlineData("http://h/{key};redirect-targets=/a/,https://cdn.example/s3cr3t/", "spaces")]
    [InlineData("http://h/{key};override-cache-headers=private,no-store", "one level")]
    [InlineData("http://h/{key};not-found-statuses", "needs a value")]
    [InlineData("http://h/{key};redirect-targets", "needs a value")]
    [InlineData("http://h/{key};override-cache-headers=always", "off, on, private, no-store")]
    [InlineData("http://h/{key};content-encoding=gzip", "keep, decode")]
    [InlineData("http://h/{key};not-found-statuses=429", "400 to 499")]
    [InlineData("http://h/{key};not-found-statuses=403 500", "400 to 499")]
    [InlineData("http://h/{key};redirect-targets=cdn.example", "takes URLs")]
    [InlineData("http://h/{key};redirect-targets=https://*.example/", "takes URLs")]
    [InlineData("http://h/{key};redirect-targets=//cdn.example/", "takes URLs")]
    [InlineData("http://h/{key};redirect-targets=https://cdn.example/a?sig=s3cr3t", "takes URLs")]
    [InlineData("file:.;redirect-targets=/a/", "needs a web server")]
    [InlineData("file:.;not-found-statuses=403", "needs a web server")]
    [InlineData("file:.;content-encoding=keep", "needs a web server")]
    [InlineData("file:.;cdn-max-age=on", "needs a web server")]
    [InlineData("file:.;override-cache-headers=private", "needs a web server")]
    public void A_mistake_in_an_option_gets_one_error(string origin, string part)
    {
        string error = _machine.ErrorsOf("--groups", $"g={origin}").ShouldHaveSingleItem();

        error.ShouldContain(part);
        error.ShouldNotContain("s3cr3t");
    }

    private static byte[] Compress(string text)
    {
        using var bytes = new MemoryStream();
        using (var writer = new StreamWriter(new GZipStream(bytes, CompressionMode.Compress))) writer.Write(text);
        return bytes.ToArray();
    }

    private void WriteConfiguration(string groups, ScriptedOrigin origin)
    {
        string group = $$"""{"From": "{{origin.Address}}/{key}", "Headers": "X-Api-Key: {file:token}"}""";
        _machine.WithFile("cache.json", $$"""{"Groups": {{groups.Replace("NEW", group)}} }""");
    }

    private OriginNode Start(string options = "", string path = "/api/{key}") => new(Configure(options, path), _time);

    private ServerOptions Configure(string options, string path = "/api/{key}") =>
        _machine.OptionsOf("--groups", $"g={_origin.Address}{path};jitter=0{options}");

    private async Task<LoadResult> LoadAsync(string options, string? validator)
    {
        using var groups = new ServerGroups(Configure(options), _time);
        var context = new LoadContext("g", isRefresh: false) { Validator = validator };
        return await groups.All.Single(group => group.Name is "g").Loader!("k", context, Cancellation);
    }

    private async Task<string> CheckAsync(string options = "")
    {
        await using var output = new StringWriter();
        await LoaderChecker.RunCheckCommandAsync(Configure(options), output, _time);
        return $"{output}";
    }

    /// <summary>Loads five keys on a new node, and returns the messages of its health problems.</summary>
    private async Task<string> FindProblemsAsync(string options)
    {
        await using OriginNode node = Start(options);
        for (int key = 0; key < 5; key++) await node.GetAsync($"{key}");
        return string.Concat(node.Problems.Select(problem => problem.Message));
    }
}
