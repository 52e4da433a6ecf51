using System.Text.RegularExpressions;

namespace Pinyon.Primitives;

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
    /// Returns the name of a flag or key without a value that a mistake has attached to it, as in <c>--name VALUE</c>
    /// in one argument. The omitted text is replaced by "...".
    /// </summary>
    public static string RedactName(string text)
    {
        string name = LeadingName().Match(text).Value;
        return name.Length == text.Length ? text : $"{name}...";
    }

    /// <summary>Redacts a path of keys, such as <c>Etcd:Endpoints</c>, from the first key that is not a name.</summary>
    public static string RedactKeyPath(string path)
    {
        string[] keys = path.Split(':');
        int first = Array.FindIndex(keys, key => RedactName(key) != key);
        return first < 0 ? path : string.Join(':', keys[..first].Append(RedactName(keys[first])));
    }

    /// <summary>Returns true if a name is a URL, an address with a password, or a connection string.</summary>
    public static bool IsConnectionText(string name) => ConnectionText().IsMatch(name);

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

    /// <summary>Matches the name at the start of a text, unless it is user information or contains a token.</summary>
    [GeneratedRegex(@"^(?![\w.-]*(?:@|[A-Za-z0-9]{32}))[\w.-]*", RegexOptions.None, TimeoutMilliseconds)]
    private static partial Regex LeadingName();

    [GeneratedRegex("://|:.*@|=", RegexOptions.None, TimeoutMilliseconds)]
    private static partial Regex ConnectionText();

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
