namespace Pinyon.Server.Rest;

/// <summary>
/// Matches raw request paths against a template such as <c>/v1/groups/{group}/keys/{key}</c>. A template can have two
/// placeholders: <c>{group}</c> is the segment after <c>/v1/groups/</c>, and <c>{key}</c> is the rest of the path.
/// </summary>
internal sealed class RestPathTemplate
{
    private const string Root = "/v1/";
    private const string Groups = "groups/";
    private const string GroupPlaceholder = "{group}";
    private const string KeyPlaceholder = "{key}";

    /// <summary>The part of the template after the root and the group, and before the key.</summary>
    private readonly string _literal;

    public RestPathTemplate(string template)
    {
        const string groupRoot = Root + Groups + GroupPlaceholder;
        HasGroup = template.StartsWith(groupRoot, StringComparison.Ordinal);
        HasKey = template.EndsWith(KeyPlaceholder, StringComparison.Ordinal);
        int start = HasGroup ? groupRoot.Length : Root.Length;
        int end = HasKey ? template.Length - KeyPlaceholder.Length : template.Length;
        _literal = template[start..end];
    }

    public bool HasGroup { get; }

    public bool HasKey { get; }

    /// <summary>Returns whether a path matches the template, and extracts the values of the placeholders.</summary>
    /// <param name="path">The request path after <c>/v1/</c>.</param>
    /// <param name="group">The group's name, still percent-encoded.</param>
    /// <param name="key">The key, still percent-encoded. It can be empty.</param>
    public bool TryMatch(ReadOnlySpan<char> path, out ReadOnlySpan<char> group, out ReadOnlySpan<char> key)
    {
        group = default;
        key = default;
        if (HasGroup)
        {
            if (!path.StartsWith(Groups)) return false;
            path = path[Groups.Length..];
            int slash = path.IndexOf('/');
            group = slash < 0 ? path : path[..slash];
            path = path[group.Length..];
        }

        if (!path.StartsWith(_literal)) return false;
        key = path[_literal.Length..];
        return HasKey || key.IsEmpty;
    }
}
