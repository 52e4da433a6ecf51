using System.Net;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Checks properties of the redirect policy on generated URLs, without any request.</summary>
public sealed class RedirectPolicyTests
{
    private const int Samples = 20_000;
    private const string Allowed = "https://files.example/bucket/a%20b/";

    private static readonly OriginUrlTemplate Origin = OriginUrlTemplate.TryParse("https://api.example/v1/{key}")!;
    private static readonly RedirectPolicy Policy = new(Origin, [new Uri(Allowed)], hasCredentials: true);

    private static readonly string[] Servers =
    [
        "https://files.example", "https://api.example", "//files.example", "", "http://files.example",
        "https://files.example:444", "https://files.example.other.example", "https://myfiles.example",
        "https://files.example@other.example", "https://s3cr3t@files.example", "https://files.example\\@other.example",
        "https://other.example#@files.example", "https://other.example?files.example", "ftp://files.example",
        "https://files.example.", "https://xn--files.example", "https://fıles.example", "https://[::1]",
    ];

    private static readonly string[] Folders =
        ["/bucket/a%20b", "/v1", "/bucket", "/Bucket/a%20b", "/bucket%2Fa%20b", ""];

    private static readonly string[] Pieces =
    [
        "/", "/", "/", "s3cr3t", "..", ".", "%2e%2E", "%2F", "%5C", "\\", "%252e%252e", "%252F", "..;", "bucket", "v1",
        "a b", "?", "#", "%00", "%",
    ];

    [Fact]
    public void A_followed_target_is_inside_its_folder_for_strict_and_for_lenient_servers()
    {
        var random = new Random(126);
        int followed = 0;
        for (int i = 0; i < Samples; i++)
        {
            string location = Pick(random, Servers) + Pick(random, Folders)
                + string.Concat(random.GetItems(Pieces, random.Next(7)));
            if (Resolve(location) is not { } target) continue;
            if (Policy.FindRefusal(target, HttpStatusCode.Found, hasLeftOrigin: false) is { } refusal)
            {
                (refusal.IsFailure, refusal.IsRefusal).ShouldBe((true, false), location);

                // A message may name the host and, on the origin itself, the folder.
                string path = target.AbsolutePath;
                string named = target.Host + (Origin.IsSameOrigin(target) ? path[..(path.LastIndexOf('/') + 1)] : "");
                refusal.Message.Contains("s3cr3t").ShouldBe(named.Contains("s3cr3t"), location);
                continue;
            }

            followed++;
            string server = $"{target.Scheme} {target.IdnHost} {target.Port}";
            server.ShouldBeOneOf(["https files.example 443", "https api.example 443"], location);
            string folder = target.Host is "api.example" ? "/v1/" : "/bucket/a b/";
            for (int decodings = 1; decodings <= 3; decodings++)
            {
                ReadPath(target.PathAndQuery, decodings).ShouldStartWith(folder, Case.Sensitive, location);
            }
        }

        followed.ShouldBeGreaterThan(Samples / 100);
    }

    [Fact]
    public void Every_spelling_of_a_URL_below_an_allowed_target_is_followed()
    {
        var random = new Random(126);
        for (int i = 0; i < Samples / 10; i++)
        {
            string location = Pick(random, ["https://", "HTTPS://", "//"])
                + Pick(random, ["files.example", "FILES.Example"]) + Pick(random, ["", ":443"])
                + Pick(random, ["/bucket", "/%62ucket", "/x/../bucket", "/./bucket", "/x/%2E%2e/bucket"])
                + Pick(random, ["/a%20b", "/a b", "/%61%20b"])
                + Pick(random, ["", "/", "/k", "/k%2Fl/m", "/..k"]) + Pick(random, ["", "?sig=/../..", "#part"]);

            Policy.FindRefusal(Resolve(location)!, HttpStatusCode.Found, hasLeftOrigin: random.Next(2) == 0)
                .ShouldBeNull(location);
        }
    }

    private static string Pick(Random random, string[] items) => items[random.Next(items.Length)];

    private static Uri? Resolve(string location)
    {
        using var response = new HttpResponseMessage(HttpStatusCode.Found);
        response.Headers.TryAddWithoutValidation("Location", location);
        return RedirectPolicy.GetTarget(Origin.GetUrl("7")!, response);
    }

    /// <summary>Resolves a target like a server that decodes it first, and ends the path with a slash.</summary>
    private static string ReadPath(string target, int decodings)
    {
        string path = target.Split('?')[0];
        for (int i = 0; i < decodings; i++) path = Uri.UnescapeDataString(path);
        Stack<string> segments = [];
        foreach (string segment in path.Split(['/', '\\'], StringSplitOptions.RemoveEmptyEntries))
        {
            if (segment.Split(';')[0] is "..") segments.TryPop(out _);
            else if (segment is not ".") segments.Push(segment);
        }

        return $"/{string.Join('/', segments.Reverse())}/";
    }
}
