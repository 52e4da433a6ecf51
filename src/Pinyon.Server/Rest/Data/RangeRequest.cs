using Microsoft.Net.Http.Headers;
using Pinyon.Server.Api;
using Pinyon.Server.Files;

namespace Pinyon.Server.Rest.Data;

/// <summary>The <c>Range</c> and <c>If-Range</c> headers of a request (RFC 9110, sections 14.2 and 13.1.5).</summary>
/// <param name="Bytes">The requested bytes.</param>
/// <param name="Version">The version that the entry must have for the range to apply, or null for any version.</param>
internal sealed record RangeRequest(ByteRange Bytes, ulong? Version)
{
    /// <summary>
    /// Returns the requested range, or null if the whole value is to be sent: if the request has no range, several
    /// ranges, a unit other than bytes, or an <c>If-Range</c> that no entry can match.
    /// </summary>
    /// <exception cref="ApiException">A header is malformed.</exception>
    public static RangeRequest? Parse(IHeaderDictionary headers)
    {
        if (headers.Range.Count == 0) return null;
        if (!RangeHeaderValue.TryParse(headers.Range.ToString(), out RangeHeaderValue? header))
        {
            throw ApiException.Invalid("Range must have the form bytes=100-199, bytes=100- or bytes=-100.");
        }

        if (header.Ranges.Count != 1 || !header.Unit.Equals("bytes", StringComparison.OrdinalIgnoreCase)) return null;

        RangeItemHeaderValue item = header.Ranges.First();
        ByteRange bytes = item.From is { } first
            ? new(first, MaxLength: item.To is { } last and < long.MaxValue ? last - first + 1 : long.MaxValue)
            : new(item.To!.Value, IsFromEnd: true);
        var range = new RangeRequest(bytes, Version: null);
        if (headers.IfRange.Count == 0) return range;

        if (!RangeConditionHeaderValue.TryParse(headers.IfRange.ToString(), out RangeConditionHeaderValue? condition))
        {
            throw ApiException.Invalid("If-Range must be the value of an ETag header with its double quotes.");
        }

        ulong? version = condition.EntityTag is { } tag ? EntityTags.GetStrongVersion(tag) : null;
        return version is null ? null : range with { Version = version };
    }

    public bool AppliesTo(CacheEntryStream entry) => Version is null || entry.HasVersion(Version);
}
