using System.Text.RegularExpressions;
using Pinyon.Server.Files;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Api;

/// <summary>Selects the part of a loader's error message that the clients of HTTP and gRPC may see.</summary>
/// <remarks>
/// A key's owner reports a failed load only as text. That text can name internal addresses, quote a database, or be the
/// exception of an application's loader, so only the known beginnings of the origins' messages are passed on.
/// </remarks>
internal static partial class LoadFailureCauses
{
    /// <summary>Returns the cause and the settings that can help, or null if the message has no known cause.</summary>
    public static string? Find(string message)
    {
        if (KnownCause().Match(message) is not { Success: true } cause) return null;
        string settings = string.Join(" or ", KnownSetting().Matches(message).Select(setting => setting.Value));
        return settings is "" ? $"{cause.Value}." : $"{cause.Value}. The group may need {settings}.";
    }

    [GeneratedRegex("the final URL in From|redirect-targets|content-encoding=(?:keep|decode)", RegexOptions.None, 1000)]
    private static partial Regex KnownSetting();

    [GeneratedRegex(
        "^(?:The origin responded with [0-9]{3}[A-Za-z -]{0,40}"
        + $"(?:\\. (?:{OriginErrors.RateLimit}|{OriginErrors.NotFoundHint}))?"
        + "|(?:The origin's response|The query's value) has more than [0-9]+ bytes \\(max-value-size\\)"
        + "(?:, and cannot be loaded in slices, because the origin [A-Za-z -]{1,40})?"
        + $"|{FileChangedException.Text}"
        + "|The file has [0-9]+ bytes, more than the [0-9]+ allowed"
        + "|The origin's response (?:ended early|cannot be decompressed|stays encoded \\(content-encoding\\))"
        + "|The origin redirected(?: temporarily to what may be its login page)?"
        + "|The request to the origin failed|TLS with the origin failed"
        + "|The database cannot be opened|The query failed|The query returned more than one row)",
        RegexOptions.None,
        10_000)]
    private static partial Regex KnownCause();
}
