using System.Text;
using System.Text.RegularExpressions;

namespace Tour;

/// <summary>A curl command that the tour both prints and executes itself, so that curl need not be installed.</summary>
/// <param name="Url">The URL without its scheme. As in curl, <c>{a,b}</c> and <c>[1-9]</c> make several URLs.</param>
internal sealed record Curl(string Url)
{
    private static readonly HttpClient Client = new(new SocketsHttpHandler { UseProxy = false });

    public bool IsParallel { get; init; }

    /// <summary>Whether the output is the response's status code, which may then be an error.</summary>
    public bool ShowsStatus { get; init; }

    private HttpMethod Method { get; init; } = HttpMethod.Get;

    private string? Body { get; init; }

    private string? Pattern { get; init; }

    private bool CountsMatches { get; init; }

    public static Curl Put(string url, string body) => new(url) { Method = HttpMethod.Put, Body = body };

    public static Curl Post(string url, string body) => new(url) { Method = HttpMethod.Post, Body = body };

    /// <summary>Reduces the output to the matches of a regular expression.</summary>
    public Curl Grep(string pattern) => this with { Pattern = pattern };

    /// <summary>Reduces the output to the distinct matches of a regular expression, each with its count.</summary>
    public Curl Count(string pattern) => this with { Pattern = pattern, CountsMatches = true };

    /// <summary>Returns the command for a POSIX shell, in parts between which a line may break.</summary>
    public IEnumerable<string> FormatCommand()
    {
        yield return Pattern is null && !ShowsStatus ? "curl" : "curl -s";
        if (ShowsStatus) yield return @"-o /dev/null -w '%{http_code}\n'";
        if (IsParallel) yield return "--parallel --parallel-immediate --parallel-max 100";
        if (Method == HttpMethod.Put) yield return "-X PUT";
        yield return Screen.Quote(Url);
        if (Body is not null) yield return $"-d {Screen.Quote(Body)}";
        if (Pattern is null) yield break;
        yield return $"| grep -oE {Screen.Quote(Pattern)}" + (CountsMatches ? " | sort | uniq -c" : "");
    }

    /// <summary>Sends the requests, and returns the response bodies or, with a pattern, its matches in them.</summary>
    /// <exception cref="HttpRequestException">A request failed or returned an error status.</exception>
    public async Task<string[]> RunAsync(CancellationToken stop)
    {
        List<Task<string>> requests = [];
        foreach (string url in Expand(Url))
        {
            requests.Add(SendAsync(url, stop));
            if (!IsParallel) await requests[^1];
        }

        string[] bodies = await Task.WhenAll(requests);
        if (Pattern is null) return bodies;
        var regex = new Regex(Pattern, RegexOptions.None, Regex.InfiniteMatchTimeout);
        return [.. bodies.SelectMany(body => regex.Matches(body)).Select(match => match.Value)];
    }

    /// <summary>Returns the text that the command prints for the results of <see cref="RunAsync"/>.</summary>
    public string FormatOutput(string[] results)
    {
        IEnumerable<string> lines = CountsMatches
            ? results.Order(StringComparer.Ordinal).CountBy(line => line).Select(row => $"{row.Value,7} {row.Key}")
            : results;
        return string.Join('\n', lines).TrimEnd();
    }

    private static IEnumerable<string> Expand(string url)
    {
        if (url.Split(['{', '}', '[', ']'], 3) is not [var start, var set, var rest]) return [url];
        IEnumerable<string> items = set.Split(',');
        if (url[start.Length] == '[' && set.Split('-') is [var first, var last])
        {
            items = Enumerable.Sequence(int.Parse(first), int.Parse(last), step: 1).Select(number => $"{number}");
        }

        return items.SelectMany(item => Expand(start + item + rest));
    }

    private async Task<string> SendAsync(string url, CancellationToken stop)
    {
        using var request = new HttpRequestMessage(Method, $"http://{url}");
        if (Body is not null) request.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(Body));
        using HttpResponseMessage response = await Client.SendAsync(request, stop);
        if (ShowsStatus) return $"{(int)response.StatusCode}";
        string text = await response.Content.ReadAsStringAsync(stop);
        return response.IsSuccessStatusCode
            ? text
            : throw new HttpRequestException($"{Method} {url} returned {(int)response.StatusCode}. {text}");
    }
}
