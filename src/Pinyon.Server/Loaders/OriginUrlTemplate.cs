using System.Text;
using System.Text.RegularExpressions;

namespace Pinyon.Server.Loaders;

/// <summary>
/// A URL template that maps a cache key to the URL of its value at an HTTP origin. Its path and query contain the parts
/// of a <see cref="KeyTemplate"/>: <c>{name}</c> is percent-encoded as one segment, and <c>{+name}</c> keeps its
/// slashes. In the rest of the template, characters that a URL cannot contain are encoded, and a fragment is dropped.
/// </summary>
/// <remarks>
/// The notation is that of RFC 6570, but the encoding is stricter. There, <c>{+name}</c> also leaves <c>?</c>,
/// <c>#</c> and <c>%2e</c> as they are, with which a key could address any resource of the origin.
/// </remarks>
internal sealed partial class OriginUrlTemplate
{
    public const string ExpectedFormat =
        "a URL such as https://origin.example/users/{key}, with the key or its parts after the host and no user or "
        + "password";

    /// <summary>The most layers of percent-encoding that a path may have, including our own.</summary>
    private const int MaxEncodingDepth = 8;

    private static readonly UriCreationOptions NoCanonicalization =
        new() { DangerousDisablePathAndQueryCanonicalization = true };

    private readonly Uri _server;
    private readonly KeyTemplate _keys;

    /// <summary>The escaped text up to the first variable, beginning with the slash after the host.</summary>
    private readonly string _prefix;

    private readonly Variable[] _variables;

    /// <summary>The canonical path of the folder in which the URLs of all keys must be.</summary>
    private readonly string _folder;

    /// <summary>The number of segments <c>.</c> and <c>..</c> that the template itself has.</summary>
    private readonly int _ownDotSegments;

    private OriginUrlTemplate(Uri server, KeyTemplate keys, string prefix, Variable[] variables)
    {
        _server = server;
        _keys = keys;
        _prefix = prefix;
        _variables = variables;
        string path = prefix.Split('?')[0];
        _folder = new Uri(Server + path[..(path.LastIndexOf('/') + 1)]).AbsolutePath;
        _ownDotSegments = CountDotSegments(Expand([.. keys.Names.Select(_ => new ReadOnlyMemory<byte>([(byte)'x']))]));
    }

    /// <summary>The scheme, host and port. Unlike the path and the query, they cannot contain credentials.</summary>
    public string Server => $"{_server.Scheme}://{_server.Authority}";

    /// <inheritdoc cref="_folder"/>
    public string Folder => _folder;

    public bool UsesTls => _server.Scheme is "https";

    /// <summary>The names of the query's parameters that contain no part of the key.</summary>
    public IEnumerable<string> FixedParameterNames =>
        (_prefix + string.Concat(_variables.Select(each => $"{{}}{each.Suffix}"))).Split('?', 2).Skip(1)
            .SelectMany(query => query.Split('&'))
            .Where(parameter => !parameter.Contains('{'))
            .Select(parameter => parameter.Split('=')[0]);

    /// <summary>Differs between templates that map a key to different URLs.</summary>
    public string Identity => $"{_keys.Identity} {Server}{_prefix}"
        + string.Concat(_variables.Select(each => $"{{{(each.KeepsSlashes ? "+" : "")}{each.Part}}}{each.Suffix}"));

    /// <summary>Returns the template, or null if the text does not have the <see cref="ExpectedFormat"/>.</summary>
    /// <param name="text">The template. Braces that are no expression of RFC 6570 are ordinary text.</param>
    /// <param name="keys">Names the parts of a key. The default is <see cref="KeyTemplate.WholeKey"/>.</param>
    public static OriginUrlTemplate? TryParse(string text, KeyTemplate? keys = null)
    {
        keys ??= KeyTemplate.WholeKey;
        Match url = ValidUrl().Match(text.Trim());
        if (!url.Success || ParseServer(url.Groups["server"].Value) is not { } server) return null;

        string target = url.Groups["target"].Value;
        MatchCollection placeholders = KeyTemplate.Placeholder().Matches(target);
        Match[] found = [.. placeholders.Where(each => keys.Names.Contains(each.Groups["name"].Value))];
        if (found.Length == 0 || FindUnsupportedExpression(text, keys) is not null) return null;

        Variable[] variables =
        [
            .. found.Select((each, i) => new Variable(
                Array.IndexOf(keys.Names, each.Groups["name"].Value),
                each.Groups["slashes"].Success,
                IsInPath: !target.AsSpan(0, each.Index).Contains('?'),
                Escape(target[(each.Index + each.Length)..(found.ElementAtOrDefault(i + 1)?.Index ?? target.Length)]))),
        ];
        return new OriginUrlTemplate(server, keys, Escape(target[..found[0].Index]), variables);
    }

    /// <summary>
    /// Returns an expression of RFC 6570 that would be sent literally, such as <c>{?w,h}</c> or <c>{key:2}</c>, or
    /// null. A list without an operator or a part of the key is ordinary text, as in a GraphQL query.
    /// </summary>
    public static string? FindUnsupportedExpression(string text, KeyTemplate keys) => Expression().Matches(text)
        .Where(each => !KeyTemplate.Placeholder().IsMatch(each.Value))
        .FirstOrDefault(each => each.Groups["operator"].Success
            || each.Groups["name"].Captures.Any(name => keys.Names.Contains(name.Value)))?.Value;

    /// <summary>Returns true if an absolute URL has the scheme, host and port of this template.</summary>
    public bool IsSameOrigin(Uri url) =>
        url.Scheme == _server.Scheme && ParseServer($"{url.Scheme}://{url.Authority}") == _server;

    /// <summary>
    /// Returns the origin URL for a key. Every byte of a part is percent-encoded, except ASCII letters, digits,
    /// <c>-._~</c>, and the slashes of <c>{+name}</c>.
    /// </summary>
    /// <returns>The URL, or null if the key does not match, or would address something outside the template.</returns>
    public Uri? GetUrl(CacheKey key)
    {
        if (_keys.Match(key) is not { } parts) return null;
        string target = Expand(parts);

        // Many frameworks resolve the path as a relative URL, in which "//" introduces a host.
        bool addsHost = target is ['/', '/', ..] && _prefix is "/";
        if (addsHost || CountDotSegments(target) != _ownDotSegments) return null;

        bool isInside = Uri.TryCreate(Server + target, UriKind.Absolute, out Uri? resolved)
            && IsSameOrigin(resolved)
            && resolved.AbsolutePath.StartsWith(_folder, StringComparison.Ordinal);
        return isInside ? new Uri(Server + target, NoCanonicalization) : null;
    }

    /// <summary>Returns the name of a part whose slashes the key's path contains as <c>%2F</c>, or null.</summary>
    public string? FindPartWithEncodedSlash(CacheKey key)
    {
        if (_keys.Match(key) is not { } parts) return null;
        Variable? found = Array.Find(
            _variables,
            each => each is { IsInPath: true, KeepsSlashes: false } && parts[each.Part].Span.Contains((byte)'/'));
        return found is null ? null : _keys.Names[found.Part];
    }

    // Returns the URL of a server with its host name in ASCII, or null if the text is not valid.
    private static Uri? ParseServer(string text)
    {
        try
        {
            var url = new Uri(text);
            return url.HostNameType is UriHostNameType.IPv6 ? url : new UriBuilder(url) { Host = url.IdnHost }.Uri;
        }
        catch (UriFormatException)
        {
            return null;
        }
    }

    private static string Escape(string text) =>
        InvalidCharacters().Replace(text, invalid => Uri.EscapeDataString(invalid.Value));

    // Reads the path as the most lenient web servers do. Many decode %2F before they resolve "..", and each proxy can
    // decode the path again. Some treat a backslash as a slash, or ignore the rest of a segment after ';'. Returns -1
    // if the path is encoded too often to tell.
    internal static int CountDotSegments(string target)
    {
        string path = target.Split('?')[0];
        for (int depth = 0; depth <= MaxEncodingDepth; depth++)
        {
            string decoded = Uri.UnescapeDataString(path);
            if (decoded.Length == path.Length)
            {
                return path.Split('/', '\\').Count(segment => segment.Split(';', '?', '#', '\0')[0] is "." or "..");
            }

            path = decoded;
        }

        return -1;
    }

    /// <summary>Returns the path and query for the parts of a key.</summary>
    private string Expand(ReadOnlyMemory<byte>[] parts)
    {
        var text = new StringBuilder(_prefix);
        foreach (Variable variable in _variables)
        {
            ReadOnlySpan<byte> unencoded = variable.KeepsSlashes ? "-._~/"u8 : "-._~"u8;
            foreach (byte value in parts[variable.Part].Span)
            {
                if (char.IsAsciiLetterOrDigit((char)value) || unencoded.Contains(value)) text.Append((char)value);
                else text.Append($"%{value:X2}");
            }

            text.Append(variable.Suffix);
        }

        return text.ToString();
    }

    /// <summary>
    /// Matches the scheme, a host without user information, and the path and query up to a fragment. The slash after
    /// the host ensures that a key cannot change the host or the port.
    /// </summary>
    [GeneratedRegex(@"^(?<server>https?://[^/\\?#@{]+)(?<target>/[^#]*)", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex ValidUrl();

    /// <summary>
    /// Matches a list of names with optional modifiers, in braces. After an operator, the list may also have spaces,
    /// dots and hyphens.
    /// </summary>
    [GeneratedRegex(
        @"\{(?:(?<operator>[+#./;?&*]) *\w[\w .,:*%-]*|(?:(?<name>\w+)(?::\w+|\*)?(?:,|(?=\})))+)\}",
        RegexOptions.None,
        1000)]
    private static partial Regex Expression();

    /// <summary>
    /// Matches the characters that RFC 3986 does not allow in a path or query, and a <c>%</c> that starts no escape.
    /// Square brackets are left alone, as in browsers.
    /// </summary>
    [GeneratedRegex(@"[^A-Za-z0-9\-._~!$&'()*+,;=:@/?%\[\]]+|%(?![0-9A-Fa-f]{2})", RegexOptions.None, 1000)]
    private static partial Regex InvalidCharacters();

    /// <summary>One place at which the URL contains a part of the key.</summary>
    /// <param name="Part">The index of the part in <see cref="KeyTemplate.Names"/>.</param>
    /// <param name="KeepsSlashes">Whether the part is written as <c>{+name}</c>.</param>
    /// <param name="IsInPath">Whether the place is before the query.</param>
    /// <param name="Suffix">The escaped text up to the next variable.</param>
    private sealed record Variable(int Part, bool KeepsSlashes, bool IsInPath, string Suffix);
}
