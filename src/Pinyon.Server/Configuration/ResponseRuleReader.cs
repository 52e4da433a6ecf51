using System.Globalization;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Loaders;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>Reads the <see cref="ResponseRules"/> from a group's configuration section.</summary>
internal static class ResponseRuleReader
{
    private static readonly string[] Keys =
        ["OverrideCacheHeaders", "CdnMaxAge", "NotFoundStatuses", "RedirectTargets", "ContentEncoding"];

    /// <summary>Returns the rules, and reports the invalid settings to <paramref name="reader"/>.</summary>
    /// <param name="reader">The reader of the group's section.</param>
    /// <param name="origin">The group's web origin, or null if it has none, or an invalid one.</param>
    public static ResponseRules Read(SettingReader reader, OriginUrlTemplate? origin) => new()
    {
        OverrideCacheHeaders = Read(reader, "OverrideCacheHeaders", ParseOverride),
        CdnMaxAge = Read(reader, "CdnMaxAge", Switch) is true,
        NotFoundStatuses = ReadList(reader, "NotFoundStatuses", ParseStatus),
        RedirectTargets = ReadList(reader, "RedirectTargets", text => ParseTarget(text, origin)),
        ContentEncoding = Read(reader, "ContentEncoding", EnumName<EncodedBodyHandling>),
    };

    /// <summary>Returns the keys of the settings that have an effect, and therefore need a web origin.</summary>
    public static IEnumerable<string> GetUsedKeys(ResponseRules rules)
    {
        if (rules.OverrideCacheHeaders > CacheOverride.Off) yield return "OverrideCacheHeaders";
        if (rules.CdnMaxAge) yield return "CdnMaxAge";
        if (rules.NotFoundStatuses.Count > 0) yield return "NotFoundStatuses";
        if (rules.RedirectTargets.Count > 0) yield return "RedirectTargets";
        if (rules.ContentEncoding is not null) yield return "ContentEncoding";
    }

    /// <summary>Returns the settings that are given, as in the list form of <c>--groups</c>.</summary>
    public static string Describe(SettingReader reader) => string.Join(';', Keys
        .Where(key => reader.Find(key) is { Value.Length: > 0 })
        .Select(key => $"{GroupListParser.GetOptionName(key)}={reader.Find(key)!.Value!.Replace(',', ' ')}"));

    private static T? Read<T>(SettingReader reader, string key, Func<string, Parsed<T>> parse)
        where T : struct => reader.TryRead(key, parse, out T value) ? value : null;

    // Spaces separate the items too, because a comma ends a group in the list form of --groups.
    private static T[] ReadList<T>(SettingReader reader, string key, Func<string, Parsed<T>> parseItem)
    {
        if (reader.Find(key) is { Value: "" } bare) reader.Reject(bare, "needs a value");
        reader.FlattenList(key);
        return reader.TryRead(key, Parse, out T[]? list) ? list : [];

        Parsed<T[]> Parse(string text)
        {
            Parsed<T>[] items = [.. text.Split([',', ' '], StringSplitOptions.RemoveEmptyEntries).Select(parseItem)];
            return new([.. items.Select(item => item.Value)], [.. items.SelectMany(item => item.Errors).Take(1)]);
        }
    }

    private static Parsed<CacheOverride> ParseOverride(string text) => Switch(text) is { IsValid: true } isOn
        ? Parsed<CacheOverride>.Valid(isOn.Value ? CacheOverride.On : CacheOverride.Off)
        : EnumName<CacheOverride>(text);

    // An outage must never be cached as a missing key.
    private static Parsed<int> ParseStatus(string text)
    {
        bool isValid = int.TryParse(text, NumberStyles.None, null, out int status) && StatusRule.IsRefusal(status);
        return Check(text, isValid, status, "statuses from 400 to 499, except 408 and 429");
    }

    // The error does not quote the text, which may be a signed URL.
    private static Parsed<Uri> ParseTarget(string text, OriginUrlTemplate? origin)
    {
        bool isPath = text is "/" or ['/', not ('/' or '\\'), ..];
        string absolute = isPath ? (origin?.Server ?? "http://localhost") + text : text;
        bool isValid = Uri.TryCreate(absolute, UriKind.Absolute, out Uri? url)
            && url is { Scheme: "http" or "https", UserInfo: "" }
            && !text.AsSpan().ContainsAny("?#*{");
        return isValid
            ? Parsed<Uri>.Valid(url!)
            : Parsed<Uri>.Invalid("takes URLs such as https://files.example/bucket/, or folders of the origin such as "
                + "/files/, without a user, query, placeholder or wildcard");
    }
}
