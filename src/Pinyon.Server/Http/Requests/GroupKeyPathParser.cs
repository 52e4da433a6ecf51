namespace Pinyon.Server.Http.Requests;

/// <summary>Parses the <c>{group}/{key}</c> suffix of a request path.</summary>
internal static class GroupKeyPathParser
{
    /// <summary>Decodes a <c>{group}/{key}</c> path, and looks up the group in <paramref name="keyspaces"/>.</summary>
    /// <returns>
    /// The error to send if the path is malformed, the key is invalid or the group does not exist; null on success.
    /// </returns>
    public static RequestError? Decode(
        ReadOnlySpan<char> path,
        IReadOnlyDictionary<string, Keyspace> keyspaces,
        out Keyspace keyspace,
        out CacheKey key,
        bool plusIsSpace = false)
    {
        keyspace = null!;
        key = default;
        int slash = path.IndexOf('/');
        bool hasBothParts = slash > 0 && slash < path.Length - 1;
        if (!hasBothParts || KeyPathParser.Decode(path[..slash], out CacheKey group, plusIsSpace) is not null)
        {
            return RequestError.BadRequest("bad request: the path must end with {group}/{key}");
        }

        return keyspaces.TryGetValue(group.ToString(), out keyspace!)
            ? KeyPathParser.Decode(path[(slash + 1)..], out key, plusIsSpace)
            : RequestError.NotFound($"no such group: {group}");
    }
}
