using System.Globalization;
using Pinyon.Scans;
using Pinyon.Values;

namespace Pinyon.Server.Api;

/// <summary>
/// Validates the arguments that clients send to the REST API and the gRPC API, and converts them to the types of the
/// library. Every method throws an <see cref="ApiException"/> whose message says what a valid argument looks like.
/// </summary>
internal static class ApiArguments
{
    /// <summary>The maximum number of keys in a batch.</summary>
    public const int MaxBatchKeys = 1_000;

    /// <summary>The maximum size of a batch request, in bytes.</summary>
    public const int MaxBatchBytes = 4 << 20;

    /// <summary>The number of entries that one page of a scan examines unless the client chooses another.</summary>
    public const int DefaultScanCount = 1_000;

    public const int MaxScanCount = 10_000;

    private const long MaxMilliseconds = long.MaxValue / TimeSpan.TicksPerMillisecond;

    public static CacheKey Key(ReadOnlyMemory<byte> bytes) => bytes.Length switch
    {
        0 => throw ApiException.Invalid("The key is empty."),
        > CacheKey.MaxLength => throw new ApiException(
            ApiError.TooLarge, $"A key has at most {CacheKey.MaxLength} bytes; this one has {bytes.Length}."),
        _ => new CacheKey(bytes),
    };

    /// <summary>Parses a positive duration, in the forms that the configuration accepts.</summary>
    /// <param name="name">The name of the argument, for the error message.</param>
    /// <param name="text">A number with a unit, such as <c>60s</c>.</param>
    /// <param name="otherForms">The end of the error message, with further values that the caller accepts.</param>
    public static TimeSpan Duration(string name, string text, string otherForms = "") =>
        Quantity.TryParseDuration(text, out TimeSpan duration) && duration > TimeSpan.Zero
            ? duration
            : throw ApiException.Invalid(
                $"{name} is '{text}', but must be a number above 0 with a unit: "
                    + $"500ms, 60s, 5m, 12h or 7d{otherForms}.");

    /// <summary>Converts an optional, positive number of milliseconds to a duration.</summary>
    public static TimeSpan? Duration(string name, long? milliseconds) => milliseconds switch
    {
        null => null,
        > 0 and <= MaxMilliseconds => TimeSpan.FromMilliseconds(milliseconds.Value),
        _ => throw ApiException.Invalid($"{name} is {milliseconds}, but must be from 1 to {MaxMilliseconds}."),
    };

    public static ulong Version(string name, string text) =>
        ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ulong version) && version > 0
            ? version
            : throw ApiException.Invalid($"{name} is '{text}', but must be a version that a read or write returned.");

    public static LoadLeaseToken Lease(string? text) => LoadLeaseToken.TryParse(text, out LoadLeaseToken token)
        ? token
        : throw ApiException.Invalid("The lease token is missing or malformed. Send the token that a read returned.");

    public static uint Flags(long? flags) => flags is < 0 or > uint.MaxValue
        ? throw ApiException.Invalid($"flags is {flags}, but must be from 0 to {uint.MaxValue}.")
        : (uint)flags.GetValueOrDefault();

    /// <summary>Validates a value to store and its metadata. An empty content type counts as none.</summary>
    public static CacheValue Value(
        ReadOnlyMemory<byte> bytes,
        string? contentType,
        TimeSpan? timeToLive,
        TimeSpan? timeToIdle,
        IReadOnlyList<string>? tags,
        uint flags = 0)
    {
        if (contentType is "") contentType = null;
        if (contentType is not null && !ContentTypes.IsValid(contentType))
        {
            throw ApiException.Invalid(
                $"A content type must consist of at most {ContentTypes.MaxLength} printable ASCII characters, "
                    + "and must not begin or end with a space.");
        }

        if (tags is not null) Tags(tags);
        var value = new CacheValue(bytes, timeToLive: timeToLive)
        {
            ContentType = contentType,
            TimeToIdle = timeToIdle,
            Tags = tags,
        };
        return WithFlags(value, flags);
    }

    /// <summary>Returns a value with the given flags, if they are valid for the value's bytes.</summary>
    public static CacheValue WithFlags(in CacheValue value, uint flags) =>
        flags != CompatibilityJson.Flags || CompatibilityJson.IsValid(value.Bytes.Span)
            ? value with { Flags = flags }
            : throw ApiException.Invalid($"flags is {flags}, which marks a value as JSON, but the value is not JSON.");

    public static void Tags(IReadOnlyList<string> tags)
    {
        if (TagList.Validate(tags) is { } error) throw ApiException.Invalid(error);

        // Removing this tag would remove no entry. The other reserved tag is valid, because a dump can contain it.
        if (tags.Contains(TagList.Expired)) throw ApiException.Invalid(@"The tag \0expired is reserved. Use another.");
    }

    /// <summary>Validates the key prefix of an invalidation.</summary>
    public static CacheKey Prefix(string text)
    {
        byte[] bytes = StrictUtf8.GetBytes(text);
        return bytes.Length is > 0 and <= CacheGroup.MaxPrefixLength
            ? new CacheKey(bytes)
            : throw ApiException.Invalid(
                $"A prefix must have 1 to {CacheGroup.MaxPrefixLength} bytes. To remove all keys, clear the group.");
    }

    public static WriteCondition Condition(bool ifAbsent, ulong? ifVersion) => (ifAbsent, ifVersion) switch
    {
        (false, null) => WriteCondition.Always,
        (true, null) => WriteCondition.IfAbsent,
        (true, _) => throw ApiException.Invalid("A write cannot require both an absent key and a version."),
        (_, 0) => throw ApiException.Invalid("No entry has version 0. Send a version that a read or write returned."),
        (_, { } version) => WriteCondition.IfVersion(version),
    };

    /// <summary>Validates the arguments of a scan. A null or empty cursor starts a new scan.</summary>
    public static ScanRequest Scan(string? cursor, long? count, string? prefix, string? match)
    {
        ScanCursor position = default;
        if (!string.IsNullOrEmpty(cursor) && !ScanCursor.TryParse(cursor, out position))
        {
            throw ApiException.Invalid("The cursor is malformed. Send the cursor of the previous page, or none.");
        }

        if (count is < 1 or > MaxScanCount)
        {
            throw ApiException.Invalid($"count is {count}, but must be from 1 to {MaxScanCount}.");
        }

        return new ScanRequest(position, (int)(count ?? DefaultScanCount), Pattern(prefix, match));
    }

    public static void BatchSize(int keys)
    {
        if (keys <= MaxBatchKeys) return;
        throw new ApiException(
            ApiError.TooLarge, $"A batch has at most {MaxBatchKeys} keys; this one has {keys}. Split the batch.");
    }

    /// <summary>Converts the items of a batch, and adds the list's name and an item's index to its error.</summary>
    public static TResult[] Items<TItem, TResult>(string name, IReadOnlyList<TItem> items, Func<TItem, TResult> convert)
        where TItem : class
    {
        var results = new TResult[items.Count];
        for (int i = 0; i < results.Length; i++)
        {
            try
            {
                results[i] = convert(items[i] ?? throw ApiException.Invalid("The item is null."));
            }
            catch (ApiException exception)
            {
                throw new ApiException(exception.Error, $"{name}[{i}]: {exception.Message}");
            }
        }

        return results;
    }

    private static KeyPattern Pattern(string? prefix, string? match)
    {
        if (prefix is not null && match is not null) throw ApiException.Invalid("Send prefix or match, but not both.");
        try
        {
            return prefix is null ? KeyPattern.Glob(match ?? "") : KeyPattern.StartingWith(prefix);
        }
        catch (ArgumentException)
        {
            throw ApiException.Invalid($"The prefix or pattern must have fewer than {KeyPattern.MaxLength} bytes.");
        }
    }
}
