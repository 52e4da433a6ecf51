using Pinyon.Server.Access;

namespace Pinyon.Server.Http.Requests;

/// <summary>Parses the <c>{group}/{key}</c> suffix of the path of a read request.</summary>
/// <param name="groups">The node's cache groups.</param>
internal sealed class GroupKeyPathParser(ServedGroupDirectory groups)
{
    /// <summary>Decodes a <c>{group}/{key}</c> path, and opens the group with the client's grant.</summary>
    /// <returns>
    /// The error to send if the path is malformed, the client may not use the group, the group does not exist or the
    /// key is invalid; null on success.
    /// </returns>
    public RequestError? Decode(
        ReadOnlySpan<char> path,
        ClientGrant grant,
        out ServedGroup served,
        out CacheKey key,
        bool plusIsSpace = false)
    {
        served = null!;
        key = default;
        int slash = path.IndexOf('/');
        bool hasBothParts = slash > 0 && slash < path.Length - 1;
        if (!hasBothParts || KeyPathParser.Decode(path[..slash], out CacheKey group, plusIsSpace) is not null)
        {
            return RequestError.BadRequest("bad request: the path must end with {group}/{key}");
        }

        if (groups.Open(grant, group.ToString(), ClientPermissions.Read, out ServedGroup? opened) is { } denial)
        {
            return RequestError.Denied(denial);
        }

        if (opened is null) return RequestError.NotFound($"no such group: {group}");
        served = opened;
        return KeyPathParser.Decode(path[(slash + 1)..], out key, plusIsSpace);
    }
}
