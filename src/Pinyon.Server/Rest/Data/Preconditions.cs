using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;
using Pinyon.Server.Api;
using Pinyon.Server.Files;

namespace Pinyon.Server.Rest.Data;

/// <summary>The <c>If-Match</c> and <c>If-None-Match</c> headers of a request (RFC 9110, section 13.1).</summary>
/// <param name="ifMatch">The tags of <c>If-Match</c>, or null if the header is absent.</param>
/// <param name="ifNoneMatch">The tags of <c>If-None-Match</c>, or null if the header is absent.</param>
internal readonly struct Preconditions(IList<EntityTagHeaderValue>? ifMatch, IList<EntityTagHeaderValue>? ifNoneMatch)
{
    public bool IsEmpty => ifMatch is null && ifNoneMatch is null;

    /// <exception cref="ApiException">A header is malformed or empty.</exception>
    public static Preconditions Parse(IHeaderDictionary headers) =>
        new(ParseTags(HeaderNames.IfMatch, headers.IfMatch), ParseTags(HeaderNames.IfNoneMatch, headers.IfNoneMatch));

    /// <summary>Returns whether <c>If-Match</c> is absent, or holds for an entry.</summary>
    public bool IfMatchHolds(CacheEntryStream entry) =>
        ifMatch?.Any(tag => EntityTags.IsWildcard(tag) || entry.HasVersion(EntityTags.GetStrongVersion(tag))) ?? true;

    /// <summary>Returns whether <c>If-None-Match</c> is absent, or holds for an entry.</summary>
    public bool IfNoneMatchHolds(CacheEntryStream entry) =>
        ifNoneMatch?.Any(tag => EntityTags.IsWildcard(tag) || entry.HasVersion(EntityTags.GetVersion(tag))) is not true;

    public bool Hold(CacheEntryStream entry) => IfMatchHolds(entry) && IfNoneMatchHolds(entry);

    /// <summary>Returns the condition under which the key's owner may apply a write.</summary>
    /// <remarks>
    /// The owner can check only for an absent key, a present key or one version. For any other combination of tags,
    /// this method evaluates the headers for the current entry, and requires that the entry is still the same.
    /// </remarks>
    /// <returns>The condition, or null if the headers are already known not to hold.</returns>
    public async ValueTask<WriteCondition?> ToWriteConditionAsync(RestRequest request)
    {
        switch (ifMatch, ifNoneMatch)
        {
            case (null, null):
                return WriteCondition.Always;
            case (null, [var tag]) when EntityTags.IsWildcard(tag):
                return WriteCondition.IfAbsent;
            case ([var tag], null) when EntityTags.IsWildcard(tag):
                return WriteCondition.IfPresent;
            case ([var tag], null):
                return EntityTags.GetStrongVersion(tag) is { } version ? WriteCondition.IfVersion(version) : null;
        }

        await using CacheEntryStream? entry =
            await request.ServedGroup.OpenAsync(new(request.Key, ByteRange.None, Load: false), request.Aborted);
        if (entry is null) return ifMatch is null ? WriteCondition.IfAbsent : null;

        return Hold(entry) ? WriteCondition.IfVersion(entry.ETagVersion) : null;
    }

    private static IList<EntityTagHeaderValue>? ParseTags(string name, StringValues header)
    {
        if (header.Count == 0) return null;

        bool isValid = EntityTagHeaderValue.TryParseStrictList(header, out IList<EntityTagHeaderValue>? tags)
            && (tags.Count == 1 || !tags.Any(EntityTags.IsWildcard));
        return isValid
            ? tags
            : throw ApiException.Invalid($"{name} must be *, or the value of an ETag header with its double quotes.");
    }
}
