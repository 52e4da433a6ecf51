using Microsoft.Net.Http.Headers;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.Data;

/// <summary>The query parameters and headers of the operations in <see cref="DataEndpoints"/>.</summary>
internal static class DataParameters
{
    /// <summary>The value of a duration that removes the limit in a change of expiration.</summary>
    public const string NoLimit = "none";

    public static readonly RestParameter Load =
        new("load", typeof(bool), "If false, a missing key is not loaded from the group's origin.");

    public static readonly RestParameter Lease = new(
        "lease",
        typeof(string),
        "Requests a load lease of this duration, such as 10s, if the key is missing. One caller in the cluster gets "
            + $"404 with a token in the {RestHeaders.Lease} header. The others wait until the value is stored or the "
            + "lease ends. Needs the write permission too.");

    public static readonly RestParameter TimeToLive =
        new("ttl", typeof(string), "The time to live, such as 500ms, 60s, 5m, 12h or 7d. Defaults to the group's.");

    public static readonly RestParameter TimeToIdle =
        new("idle", typeof(string), "The time without a read after which the entry expires. Defaults to the group's.");

    public static readonly RestParameter NewTimeToLive =
        TimeToLive with { Description = $"The new time to live, starting now, such as 60s; or {NoLimit}." };

    public static readonly RestParameter NewTimeToIdle =
        TimeToIdle with { Description = $"The new time to idle, such as 5m; or {NoLimit}." };

    public static readonly RestParameter Tags =
        new("tag", typeof(string[]), "A tag by which the entry can be invalidated. Repeat it for up to 16 tags.");

    public static readonly RestParameter Flags =
        new("flags", typeof(long), "The flags that a scan of entries returned, for restoring the entry.");

    public static readonly RestParameter CollectionType =
        new("type", typeof(string), "hash, set, zset or list, if the body is the item sequence of a collection.");

    public static readonly RestParameter Collections = new(
        "collections", typeof(bool), "If true, Redis collections are returned too, as item sequences.");

    public static readonly RestParameter Soft = new(
        "soft", typeof(bool), "If true, the value expires instead, and is still served if reloading it fails.");

    public static readonly RestParameter Amount =
        new("by", typeof(long), "The amount to add, which may be negative. Defaults to 1.");

    public static readonly RestParameter Cursor =
        new("cursor", typeof(string), "The cursor of the previous page. Omit it for the first page.");

    public static readonly RestParameter Count =
        new("count", typeof(long), "The approximate number of entries to examine, from 1 to 10000. Defaults to 1000.");

    public static readonly RestParameter Prefix =
        new("prefix", typeof(string), "Selects the keys that start with this text.");

    public static readonly RestParameter Match =
        new("match", typeof(string), "Selects the keys that match this glob pattern, such as user:*:name.");

    public static readonly RestParameter Tag =
        new("tag", typeof(string[]), "Selects the entries that have this tag. Repeat it for up to 1,000 tags.");

    public static readonly RestParameter IfMatch =
        RestParameter.Header(HeaderNames.IfMatch, "Requires an entry with one of these entity tags, or any for *.");

    public static readonly RestParameter IfNoneMatch = RestParameter.Header(
        HeaderNames.IfNoneMatch, "Requires that the entry has none of these entity tags, or is absent for *.");

    public static readonly RestParameter ByteRange =
        RestParameter.Header(HeaderNames.Range, "Requests one range of the value, such as bytes=0-99.");

    public static readonly RestParameter IfRange =
        RestParameter.Header(HeaderNames.IfRange, "Requests the whole value unless the entry has this entity tag.");

    public static readonly RestParameter LeaseToken =
        RestParameter.Header(RestHeaders.Lease, "The token of a load lease.");

    public static readonly RestParameter ETag =
        RestParameter.Header(HeaderNames.ETag, "The entry's version in double quotes. A revalidation keeps it.");

    public static readonly RestParameter RemainingTime = RestParameter.Header(
        RestHeaders.TimeToLive, "The remaining time to live in milliseconds. Absent if the entry does not expire.");

    public static readonly RestParameter ReadStatus = RestParameter.Header(
        "Cache-Status", "If the group has an origin: whether the value was a hit, loaded, or stale (RFC 9211).");

    public static readonly RestParameter ExportedType = RestParameter.Header(
        RestHeaders.Type,
        "hash, set, zset or list, if the body is the item sequence of a collection, or file for a value in slices.");

    public static readonly RestParameter NextCursor = RestParameter.Header(
        RestHeaders.NextCursor, "The cursor of the next page, percent-encoded. Absent on the last page.");

    public static readonly RestParameter ContentRange =
        RestParameter.Header(HeaderNames.ContentRange, "The returned range, and the length of the whole value.");
}
