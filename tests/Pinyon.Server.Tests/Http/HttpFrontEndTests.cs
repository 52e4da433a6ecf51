using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Server.Access;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Tests.Http;

/// <summary>
/// Tests which compatibility API serves each request target, and what responses reveal about failures.
/// </summary>
public sealed class HttpFrontEndTests : IDisposable
{
    private const string Secret = "node7 (10.9.8.7:7946)";

    private readonly FakeLogCollector _log = new();
    private readonly TokenAuthenticator _access = new(null, [], NullLogger.Instance, TimeProvider.System);
    private readonly HttpFrontEnd _frontEnd;

    public HttpFrontEndTests() => _frontEnd = new(
        new FakeLogger(_log),
        _access,
        HostFilter.AllowAll,
        new HttpRoute("healthz", Echo("health")) { IsReadOnly = true },
        new HttpRoute("lookup/", Echo("explain")) { IsReadOnly = true },
        new HttpRoute("sdcs/", Echo("keys")),
        new HttpRoute("broken", _ => throw _exception!),
        new HttpRoute("v1/broken", _ => throw _exception!),
        new HttpRoute("", Echo("keys")));

    private Exception? _exception;

    public static TheoryData<CacheFailure> Failures => [.. Enum.GetValues<CacheFailure>()];

    public void Dispose() => _access.Dispose();

    [Theory]
    [InlineData("GET", "/healthz", "health:")]
    [InlineData("HEAD", "/healthz?verbose", "health:")]
    [InlineData("GET", "/healthz/", "keys:healthz/")]
    [InlineData("GET", "/healthz2", "keys:healthz2")]
    [InlineData("GET", "/HealthZ", "keys:HealthZ")]
    [InlineData("GET", "/x/../healthz", "keys:x/../healthz")]
    [InlineData("GET", "/%68ealthz", "keys:%68ealthz")]
    [InlineData("GET", "/lookup/users/a%2Fb", "explain:users/a%2Fb")]
    [InlineData("GET", "/lookup", "keys:lookup")]
    [InlineData("POST", "/sdcs/", "keys:")]
    [InlineData("GET", "/sdcs", "keys:sdcs")]
    [InlineData("POST", "/", "keys:")]
    [InlineData("GET", "http://host/healthz", "health:")]
    public async Task The_raw_request_target_determines_which_API_answers(
        string method, string target, string answer) =>
        (await AnswerAsync(method, target)).ShouldBe((StatusCodes.Status200OK, answer));

    [Theory]
    [InlineData("POST", "/healthz")]
    [InlineData("DELETE", "/lookup/users/Ann")]
    public async Task A_read_only_path_refuses_methods_other_than_GET_and_HEAD(string method, string target)
    {
        (int status, string text) = await AnswerAsync(method, target);

        status.ShouldBe(StatusCodes.Status405MethodNotAllowed);
        text.ShouldContain("it takes GET, HEAD");
    }

    [Theory]
    [MemberData(nameof(Failures))]
    public async Task The_response_to_a_cache_failure_hides_the_exception_message(CacheFailure failure)
    {
        var error = new CacheException(failure, $"{Secret} is down", new IOException(Secret));

        await ShouldHideAsync(error);
        await ShouldHideAsync(new BatchWriteException(2, [new BatchSetResult { Key = "pine", Error = error }]));
    }

    [Fact]
    public async Task The_response_to_an_unexpected_exception_hides_its_message()
    {
        await ShouldHideAsync(new IOException(Secret));
        await ShouldHideAsync(new InvalidOperationException(Secret));
    }

    [Fact]
    public async Task An_interrupted_transfer_from_the_owner_is_a_retryable_REST_error()
    {
        _exception = new IOException(Secret);

        (int status, string text) = await AnswerAsync("GET", "/v1/broken");

        status.ShouldBe(StatusCodes.Status503ServiceUnavailable);
        text.ShouldContain("\"code\":\"owner_unreachable\",\"retryable\":true");
        (await AnswerAsync("GET", "/broken")).Status.ShouldBe(StatusCodes.Status502BadGateway);
    }

    [Theory]
    [InlineData(true, "POST", 256 << 10, true)]
    [InlineData(true, "POST", (256 << 10) + 1, false)]
    [InlineData(true, "PUT", 2 << 20, true)]
    [InlineData(true, "PUT", (2 << 20) + 1, false)]
    [InlineData(true, "PUT", null, false)]
    [InlineData(false, "PUT", 1, false)]
    public async Task Only_a_brief_route_with_a_short_body_stays_on_the_IO_thread(
        bool isBrief, string method, int? length, bool stays)
    {
        IoThread thread = IoThreadGroup.Http.Next();
        bool? hasStayed = null;
        var route = new HttpRoute("", RecordThread) { IsBrief = isBrief };
        var context = new DefaultHttpContext { Request = { Method = method, ContentLength = length } };
        context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = "/key";
        context.Features.Set<IHttpRequestBodyDetectionFeature>(new WithBody());

        await Task.Run(HandleOnThreadAsync, TestContext.Current.CancellationToken);

        hasStayed.ShouldBe(stays);

        Task RecordThread(HttpContext request)
        {
            hasStayed = thread.IsCurrent;
            return Task.CompletedTask;
        }

        async Task HandleOnThreadAsync()
        {
            await thread.EnterAsync();
            await new HttpFrontEnd(NullLogger.Instance, _access, HostFilter.AllowAll, route).HandleAsync(context);
        }
    }

    private async Task ShouldHideAsync(Exception fault)
    {
        _log.Clear();
        _exception = fault;
        (int status, string text) = await AnswerAsync("POST", "/broken");

        status.ShouldBeGreaterThan(400);
        text.Length.ShouldBeGreaterThan(10);
        text.ShouldNotContain("node7");
        text.ShouldNotContain("7946");
        _log.DetailedLines.ShouldHaveSingleItem().ShouldContain(Secret);
    }

    private async Task<(int Status, string Text)> AnswerAsync(string method, string target)
    {
        var context = new DefaultHttpContext();
        using var body = new MemoryStream();
        context.Request.Method = method;
        context.Response.Body = body;
        context.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget = target;

        await _frontEnd.HandleAsync(context);
        await context.Response.BodyWriter.FlushAsync();

        return (context.Response.StatusCode, System.Text.Encoding.UTF8.GetString(body.ToArray()));
    }

    private static HttpHandler Echo(string name) =>
        (context, path, _) => context.Response.WriteAsync($"{name}:{path}");

    private sealed class WithBody : IHttpRequestBodyDetectionFeature
    {
        public bool CanHaveBody => true;
    }
}
