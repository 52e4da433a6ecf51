using System.Text.RegularExpressions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Loaders.S3;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>Reads an <c>s3://</c> origin, and the group's settings <c>Region</c> and <c>Endpoint</c>.</summary>
internal static partial class S3OriginReader
{
    public const string ExpectedFormat = "s3://BUCKET/PREFIX/{+key}";

    private const string DefaultRegion = "us-east-1";

    /// <summary>The settings that only an S3 origin has.</summary>
    public static IReadOnlyList<string> Keys { get; } = ["Region", "Endpoint"];

    /// <summary>Returns the bucket and the text of its URL template. An error never quotes the origin.</summary>
    public static Parsed<(S3Bucket Bucket, string Template)> Read(string text, SettingReader reader)
    {
        Match url = S3Url().Match(text.Trim());
        if (!url.Success) return new(default, [$"takes {ExpectedFormat}, without credentials, a port or a query"]);
        try
        {
            string region = ReadSetting(reader, "Region", ParseRegion, AwsProfile.FindRegion) ?? DefaultRegion;
            string? endpoint = ReadSetting(reader, "Endpoint", ParseEndpoint, AwsProfile.FindEndpoint);
            var bucket = new S3Bucket(url.Groups["bucket"].Value, region, endpoint);
            return new((bucket, bucket.GetTemplate(url.Groups["path"].Value)), []);
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            // Omit the SDK's message, which can quote a line of the credentials file.
            return new(default, ["needs AWS's variables and its files config and credentials, but one is invalid"]);
        }
    }

    private static string? ReadSetting(
        SettingReader reader, string key, Func<string, Parsed<string>> parse, Func<string?> findDefault)
    {
        if (reader.Find(key) is not null) return reader.TryRead(key, parse, out string? value) ? value : null;
        if (findDefault() is not { } text) return null;

        Parsed<string> parsed = parse(text);
        if (parsed.IsValid) return parsed.Value;
        reader.Reject(reader.Section, $"gets an invalid {key} from AWS's settings; it {parsed.Errors[0]}");
        return null;
    }

    private static Parsed<string> ParseRegion(string text) =>
        Check(text, S3Bucket.IsLabel(text), text, "a region such as eu-central-1");

    private static Parsed<string> ParseEndpoint(string text)
    {
        bool isValid = Uri.TryCreate(text, UriKind.Absolute, out Uri? url)
            && url is { Scheme: "http" or "https", UserInfo: "" }
            && !text.AsSpan().ContainsAny("?#{");
        return isValid
            ? Parsed<string>.Valid(url!.AbsoluteUri.TrimEnd('/'))
            : Parsed<string>.Invalid("takes a URL such as https://store.example:9000, without a user or query");
    }

    [GeneratedRegex(@"^[Ss]3://(?<bucket>[A-Za-z0-9][A-Za-z0-9._-]*)(?<path>/[^?#]*)$", RegexOptions.None, 1000)]
    private static partial Regex S3Url();
}
