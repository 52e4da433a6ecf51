using System.Collections.Concurrent;
using System.Collections.Specialized;
using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using System.Web;
using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests.S3;

/// <summary>Plays STS, or the responses of S3 that SeaweedFS does not have, on a sandbox's loopback address.</summary>
internal sealed partial class ScriptedAws : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly Func<Request, Response?> _respond;
    private readonly Task _serving;

    /// <summary>Starts the server. A request stays unanswered if <paramref name="respond"/> returns null.</summary>
    public ScriptedAws(AwsSandbox sandbox, Func<Request, Response?> respond)
    {
        _respond = respond;
        _listener.Prefixes.Add($"{Address}/");
        _serving = sandbox.Host.Run(() =>
        {
            _listener.Start();
            return ServeAsync();
        });
    }

    public string Address { get; } = $"http://127.0.0.1:{Ports.Next()}";

    public ConcurrentQueue<Request> Requests { get; } = new();

    /// <summary>Returns STS's response with a session whose access key and token are named after it.</summary>
    public static Response IssueSession(Request request, string name, TimeSpan lifetime)
    {
        string? action = request.Form["Action"];
        return new Response(200, $"""
            <{action}Response xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><{action}Result><Credentials>
            <AccessKeyId>key-{name}</AccessKeyId><SecretAccessKey>secret-{name}</SecretAccessKey>
            <SessionToken>session-{name}</SessionToken>
            <Expiration>{TimeProvider.System.GetUtcNow() + lifetime:s}Z</Expiration>
            </Credentials></{action}Result></{action}Response>
            """);
    }

    public async ValueTask DisposeAsync()
    {
        _listener.Close();
        await _serving;
    }

    [GeneratedRegex(@"Credential=(?<key>[^/]+)/\d+/(?<scope>.+)/aws4_request", RegexOptions.None, 1000)]
    private static partial Regex Credential();

    private async Task ServeAsync()
    {
        try
        {
            while (true) await AnswerAsync(await _listener.GetContextAsync());
        }
        catch (Exception exception) when (exception is HttpListenerException or ObjectDisposedException)
        {
            // The test is over.
        }
    }

    private async Task AnswerAsync(HttpListenerContext context)
    {
        using var reader = new StreamReader(context.Request.InputStream);
        NameValueCollection form = HttpUtility.ParseQueryString(await reader.ReadToEndAsync());
        var request = new Request(context.Request.RawUrl!, context.Request.Headers, form);
        Requests.Enqueue(request);
        if (_respond(request) is not { } response) return;
        context.Response.StatusCode = response.Status;
        if (response.Header is { } header) context.Response.Headers.Add(header);
        context.Response.Close(Encoding.UTF8.GetBytes(response.Body), willBlock: false);
    }

    public sealed record Request(string Target, NameValueCollection Headers, NameValueCollection Form)
    {
        /// <summary>The signature's access key, region and service, as in <c>KEY us-east-1/s3</c>.</summary>
        public string Signer => Credential().Match(Headers["Authorization"] ?? "") is { Success: true } match
            ? $"{match.Groups["key"]} {match.Groups["scope"]}"
            : "unsigned";
    }

    public sealed record Response(int Status, string Body, string? Header = null);
}
