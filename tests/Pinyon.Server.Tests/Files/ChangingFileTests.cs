using Microsoft.AspNetCore.Http;
using Pinyon.TestKit.Processes;
using static Pinyon.Server.Tests.Files.FileServer;

namespace Pinyon.Server.Tests.Files;

/// <summary>Tests that a file is served in one version or not at all, whatever happens to it or its origin.</summary>
public sealed class ChangingFileTests : IAsyncLifetime
{
    private const int LateSlice = 12;

    private readonly VerifiedFile _old = new(14 * SliceLength, Version: 1);
    private readonly VerifiedFile _new = new(14 * SliceLength, Version: 2);
    private readonly TaskCompletionSource _mayAnswer = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private FileOrigin _origin = null!;
    private FileServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _origin = await FileOrigin.StartAsync();
        _origin.Files["f"] = _old;
        _server = await StartAsync(From("{key}"));
    }

    public async ValueTask DisposeAsync()
    {
        _mayAnswer.TrySetResult();
        await _server.DisposeAsync();
        await _origin.DisposeAsync();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_change_aborts_the_download_and_the_next_one_has_the_new_state(bool isDeleted)
    {
        await using Stream body = await BeginDownloadAsync();

        if (isDeleted) _origin.Files.Clear();
        else _origin.Files["f"] = _new;
        _mayAnswer.SetResult();

        (await _old.VerifyAsync(body)).ShouldBeLessThanOrEqualTo(LateSlice * SliceLength);
        if (isDeleted) (await _server.Rest.SendAsync($"GET {Key}")).ShouldHaveStatus(404);
        else await _server.ShouldServeAsync(_new);
        _server.Problems.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_change_that_is_noticed_before_the_first_byte_fails_no_request()
    {
        RestReply old = await _server.Rest.SendAsync($"HEAD {Key}");
        _origin.Files["f"] = _new;

        RestReply resumed =
            await _server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=99999-", $"If-Range: {old.ETag}");

        resumed.ShouldHaveStatus(200).Body.ShouldBe(_new.ReadAll());
    }

    [Fact]
    public async Task The_cached_start_of_a_file_that_was_replaced_is_not_sent()
    {
        await _server.Rest.SendAsync($"GET {Key}", null, $"Range: bytes=0-{3 * SliceLength}");
        _origin.Files["f"] = _new;

        await _server.ShouldServeAsync(_new);
    }

    [Fact]
    public async Task Servers_with_different_ETags_are_reported()
    {
        _origin.BeforeBody = async context => context.Response.Headers.ETag = $"\"{_origin.Requests.Count}\"";

        RestReply reply = await _server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=-1");

        reply.ShouldBeProblem(502, "load_failed").ShouldContain("has changed at the origin");
        _server.Problems.ShouldHaveSingleItem().Message.ShouldContain("the same ETag");
    }

    [Theory]
    [InlineData("f")]
    [InlineData("redirected")]
    public async Task A_reload_of_an_unchanged_file_keeps_its_slices_and_its_ETag(string key)
    {
        _origin.BeforeBody = async context =>
        {
            context.Response.Headers.CacheControl = "no-cache";
            if (context.Request.Path != "/f") context.Response.Redirect($"/f?signature={_origin.Requests.Count}");
        };
        RestReply first = await _server.Rest.SendAsync($"GET {Group}/keys/{key}");
        _origin.Requests.Clear();

        RestReply second = await _server.Rest.SendAsync($"GET {Group}/keys/{key}");

        second.Body.ShouldBe(_old.ReadAll());
        second.ETag.ShouldBe(first.ETag);
        _origin.SliceStarts.ShouldBeEmpty();
        _origin.Requests.Count.ShouldBe(key is "f" ? 1 : 2);
    }

    [Theory]
    [InlineData(5 * SliceLength)]
    [InlineData(100)]
    [InlineData(0)]
    public async Task A_reload_finds_other_content_under_the_same_ETag_and_any_other_length(int otherLength)
    {
        _origin.BeforeBody = async context =>
            (context.Response.Headers.ETag, context.Response.Headers.CacheControl) = ("\"same\"", "no-cache");
        await _server.ShouldServeAsync(_old);

        await _server.ShouldServeAsync(_origin.Files["f"] = _new);
        await _server.ShouldServeAsync(_origin.Files["f"] = new(otherLength, Version: 2));
    }

    [Fact]
    public async Task A_redirect_to_another_file_with_the_same_ETag_is_a_change()
    {
        _origin.Files["v1"] = _old;
        _origin.Files["v2"] = _new;
        string target = "/v1";
        _origin.BeforeBody = async context =>
        {
            context.Response.Headers.ETag = "\"same\"";
            if (context.Request.Path == "/f") context.Response.Redirect(target);
        };
        await _server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=0-99999");
        target = "/v2";

        await _server.ShouldServeAsync(_new);
    }

    [Theory]
    [InlineData($"DELETE {Key}")]
    [InlineData($"DELETE {Key}?soft=true")]
    [InlineData($"POST {Group}/invalidate?tag=t")]
    [InlineData($"POST {Group}/invalidate?prefix=f")]
    [InlineData($"POST {Group}/clear")]
    public async Task A_removal_lets_a_download_continue_and_no_later_reader_gets_its_slices(string removal)
    {
        await using Stream body = await BeginDownloadAsync();

        (await _server.Rest.SendAsync(removal)).Status.ShouldBeInRange(200, 204);
        _mayAnswer.SetResult();

        (await _old.VerifyAsync(body)).ShouldBe(_old.Length);
        _origin.Files["f"] = _new;
        _origin.BeforeBody = async context => context.Response.Headers.ETag = "\"1\"";
        await _server.ShouldServeAsync(_new);
    }

    [Fact]
    public async Task A_changed_origin_lets_a_download_continue_and_no_later_reader_gets_its_slices()
    {
        _origin.Files["other/f"] = _new;
        await using Stream body = await BeginDownloadAsync(context => context.Response.Headers.ETag = "\"1\"");

        _server.Reconfigure(From("other/{key}"));
        _mayAnswer.SetResult();

        (await _old.VerifyAsync(body)).ShouldBe(_old.Length);
        await _server.ShouldServeAsync(_new);
    }

    [Theory]
    [InlineData("status", false)]
    [InlineData("reset", false)]
    [InlineData("reset", true)]
    public async Task A_download_survives_a_failed_request_to_the_origin(string failure, bool isPrivate)
    {
        int failures = 0;
        _origin.BeforeBody = async context =>
        {
            if (isPrivate) context.Response.Headers.CacheControl = "private";
            string range = context.Request.Headers.Range.ToString();
            bool isTarget = isPrivate
                ? range == $"bytes=0-{_old.Length - 1}"
                : range.StartsWith("bytes=524288-", StringComparison.Ordinal);
            if (!isTarget || Interlocked.Increment(ref failures) > 2) return;

            context.Response.StatusCode = failure is "status" ? 503 : 206;
            if (failure is "status") return;
            await context.Response.Body.WriteAsync(_old.Read(isPrivate ? 0 : 524_288, 70_000));
            await context.Response.CompleteAsync();
        };

        await _server.ShouldServeAsync(_old);

        failures.ShouldBeGreaterThanOrEqualTo(isPrivate ? 1 : 3);
    }

    private string From(string path) => $"{_origin.Address}/{path};slice-threshold=64KB";

    // The first slice is held, so that the late ones, which are beyond any read-ahead, are requested afterwards.
    private Task<Stream> BeginDownloadAsync(Action<HttpContext>? change = null)
    {
        _origin.BeforeBody = context =>
        {
            change?.Invoke(context);
            context.Response.Headers["Cache-Tag"] = "t";
            return context.Request.Headers.Range == $"bytes=0-{SliceLength - 1}" ? _mayAnswer.Task : Task.CompletedTask;
        };
        return _server.OpenAsync();
    }
}
