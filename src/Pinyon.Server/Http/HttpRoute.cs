using Pinyon.Server.Access;

namespace Pinyon.Server.Http;

/// <summary>A path, or all paths with a prefix, and what answers there.</summary>
/// <param name="Path">Without the first slash. A prefix if it ends with a slash or is empty, else one path.</param>
/// <param name="Handler">Answers them.</param>
internal sealed record HttpRoute(string Path, HttpHandler Handler)
{
    /// <summary>For a handler that does not read the path.</summary>
    public HttpRoute(string path, RequestDelegate handler)
        : this(path, (context, _) => handler(context))
    {
    }

    /// <summary>Whether methods other than GET and HEAD are refused.</summary>
    public bool IsReadOnly { get; init; }

    /// <summary>The clients that may use it.</summary>
    public Audience Audience { get; init; }

    /// <summary>Whether a path is one of them.</summary>
    public bool Matches(ReadOnlySpan<char> path) =>
        Path.Length == 0 || Path[^1] == '/' ? path.StartsWith(Path) : path.SequenceEqual(Path);

    /// <summary>The right that a request needs.</summary>
    /// <param name="isRead">Whether its method only reads.</param>
    public Rights Needs(bool isRead) => Audience switch
    {
        Audience.Everybody => Rights.None,
        Audience.Operators => Rights.Admin,
        Audience.Writers => Rights.Write,
        _ => isRead ? Rights.Read : Rights.Write,
    };
}
