using System.Text.RegularExpressions;

namespace Pinyon.Text;

/// <summary>Keeps credentials out of error messages that quote an invalid setting.</summary>
/// <remarks>
/// An invalid value cannot be parsed, so the position of a password in it is unknown. A value that may contain
/// credentials is therefore hidden as a whole, except for a harmless start such as <c>https://</c>.
/// </remarks>
internal static partial class SecretRedactor
{
    private const int TimeoutMilliseconds = 10_000;

    /// <summary>Returns the text, or only its start followed by "..." if the text may contain credentials.</summary>
    public static string Redact(string text) =>
        PossibleCredentials().IsMatch(text) ? $"{HarmlessStart().Match(text).Value}..." : text;

    /// <summary>Redacts a member entry, <c>NAME=HOST:PORT</c>, in which one equals sign is expected.</summary>
    public static string RedactMember(string text) =>
        text.Split('=', 2) is [var name, { Length: > 0 } address] && !PossibleCredentials().IsMatch(name)
            ? $"{name}={Redact(address)}"
            : Redact(text);

    /// <summary>
    /// Returns true if the value of a setting that names a file looks like the file's contents instead: a PEM block,
    /// several lines, a hexadecimal or Base64 key, or a URL.
    /// </summary>
    public static bool IsFileContent(string text) => FileContent().IsMatch(text);

    /// <summary>
    /// Returns true if a comma in a list may belong to a query or a password. The zone of a member entry,
    /// <c>NAME=HOST:PORT@ZONE</c>, does not count.
    /// </summary>
    public static bool MayHaveCommaInCredentials(string list) => CommaInCredentials().IsMatch(list);

    [GeneratedRegex(@"\?.*,|://[^@]*,.*@|,[^=,]*@", RegexOptions.None, TimeoutMilliseconds)]
    private static partial Regex CommaInCredentials();

    [GeneratedRegex(
        """
          [=?\r\n]              # a connection string, a query, or the contents of a file
        | .@                    # user information
        | ://[^/]*/.            # a URL with a path
        | ://[^/\[:]*:\d*[^\d/] # a URL whose port is not a number, and may be a password
        | [A-Za-z0-9+]{32}      # a key or a token
        """,
        RegexOptions.IgnorePatternWhitespace,
        TimeoutMilliseconds)]
    private static partial Regex PossibleCredentials();

    [GeneratedRegex("^(?:[a-z]{1,10}://|[A-Za-z;-]{1,16}=(?=[^=]))", RegexOptions.None, TimeoutMilliseconds)]
    private static partial Regex HarmlessStart();

    [GeneratedRegex(
        @"-----BEGIN|[\r\n]|://|^(?:[0-9A-Fa-f]{32,}|[A-Za-z0-9+/]{22,}==?)$", RegexOptions.None, TimeoutMilliseconds)]
    private static partial Regex FileContent();
}
