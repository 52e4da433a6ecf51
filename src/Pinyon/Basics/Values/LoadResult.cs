using System.Text;
using Pinyon.Values;

namespace Pinyon;

/// <summary>
/// The result that a loader returns for one key: a value, "not found" or a failure, with options for caching it.
/// </summary>
/// <example>
/// <code>
/// return LoadResult.Found(bytes) with { TimeToLive = TimeSpan.FromMinutes(5), Tags = ["users"] };
/// </code>
/// </example>
public sealed record LoadResult
{
    private LoadResult(LoadStatus status) => Status = status;

    /// <summary>
    /// The result for a key that does not exist at the origin. It is cached for
    /// <see cref="GroupOptions.NotFoundTimeToLive"/>, unless <see cref="TimeToLive"/> is set.
    /// </summary>
    public static LoadResult NotFound { get; } = new(LoadStatus.NotFound);

    /// <summary>
    /// The result for a value that has not changed since <see cref="LoadContext.Validator"/> was issued. The cached
    /// bytes, flags, content type and tags are stored again with the other options of this result. The validator stays
    /// the same unless this result has another one.
    /// </summary>
    public static LoadResult NotModified { get; } = new(LoadStatus.NotModified);

    /// <summary>
    /// The time after which the loaded entry expires, with no jitter applied. Null uses the group's default.
    /// <see cref="Timeout.InfiniteTimeSpan"/> means never. Zero makes every read reload the value, and requires a
    /// <see cref="Validator"/>, <see cref="StaleIfError"/> or <see cref="StaleWhileRevalidate"/>.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The time without access after which the loaded entry expires. Null uses the group's default.</summary>
    public TimeSpan? TimeToIdle { get; init; }

    /// <summary>Application-defined flags, stored with the value and returned with it.</summary>
    public uint Flags { get; init; }

    /// <inheritdoc cref="CacheValue.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>
    /// Tags for removing related entries together. An entry can have up to 16 tags of 1 to 255 UTF-8 bytes each.
    /// </summary>
    public IReadOnlyList<string> Tags { get; init; } = [];

    /// <summary>
    /// Whether the result is stored in the cache. If false, the result is only returned to the waiting callers. The
    /// default is true.
    /// </summary>
    public bool IsCacheable { get; init; } = true;

    /// <summary>
    /// Whether the result is meant for one caller. It is not stored, and each concurrent caller gets its own load.
    /// The request timeout starts again for a caller that has waited for another caller's private result.
    /// </summary>
    public bool IsPrivate { get; init; }

    /// <summary>
    /// How long after its expiration the value may be served if reloading it fails. Zero forbids that, and null uses
    /// <see cref="GroupOptions.StaleIfError"/>.
    /// </summary>
    public TimeSpan? StaleIfError { get; init; }

    /// <summary>
    /// How long after its expiration the value is still returned at once, while one load refreshes it in the
    /// background. The default is null: callers wait for that load.
    /// </summary>
    public TimeSpan? StaleWhileRevalidate { get; init; }

    /// <summary>
    /// Up to 512 ASCII characters that identify the origin's version of the value, such as an ETag or a row version.
    /// The next load of the key receives them in <see cref="LoadContext.Validator"/>. For that purpose, an expired
    /// entry stays in memory for ten more minutes, unless it is evicted.
    /// </summary>
    public string? Validator { get; init; }

    internal static LoadResult TimedOut { get; } = new(LoadStatus.TimedOut) { Fault = OriginFault.Hanging };

    internal static LoadResult Busy { get; } = new(LoadStatus.Busy);

    internal LoadStatus Status { get; private init; }

    internal bool IsFailure => Status is LoadStatus.Failed or LoadStatus.TimedOut or LoadStatus.Busy;

    /// <summary>Whether this is a failure that <see cref="Refused"/> has created.</summary>
    internal bool IsRefusal { get; private init; }

    /// <summary>Whether the result ends the life of the key's old entry, even if nothing is stored instead.</summary>
    internal bool SupersedesEntry => !IsFailure || IsRefusal;

    internal bool IsStorable => IsCacheable && !IsPrivate && !IsFailure;

    /// <summary>Whether a value is worth storing even if it has already expired.</summary>
    internal bool IsUsefulWhenExpired => Status is LoadStatus.NotModified
        || (Status is LoadStatus.Found && (Validator is not null || MayBeServedStale));

    private bool MayBeServedStale => StaleIfError > TimeSpan.Zero || StaleWhileRevalidate > TimeSpan.Zero;

    /// <summary>The ETag version of the entry whose value the origin has confirmed, or 0 for a new value.</summary>
    internal ulong ETagVersion { get; init; }

    internal ReadOnlyMemory<byte> Bytes { get; private init; }

    /// <summary>The type of the value: a string, or the description of a file.</summary>
    internal EntryType Type { get; init; }

    /// <summary>The rented array that has the bytes, or null. It is reused if no caller keeps them.</summary>
    internal byte[]? PooledArray { get; init; }

    internal string Message { get; private init; } = "";

    /// <summary>What a typed loader has serialized, for a reader in this process that cannot use the bytes.</summary>
    internal object? Original { get; init; }

    /// <summary>The exception that has caused a failure, or null.</summary>
    internal Exception? Error { get; init; }

    /// <summary>The kind of a failure, which selects the advice for operators.</summary>
    internal OriginFault Fault { get; init; }

    /// <summary>
    /// Creates a successful result with a value of up to 64 MB. Do not modify <paramref name="bytes"/> afterwards.
    /// </summary>
    public static LoadResult Found(ReadOnlyMemory<byte> bytes) => new(LoadStatus.Found) { Bytes = bytes };

    /// <summary>
    /// Creates a failed result with an error message, which has the same effect as throwing from the loader.
    /// </summary>
    /// <exception cref="ArgumentNullException"><paramref name="message"/> is null.</exception>
    public static LoadResult Failed(string message)
    {
        ArgumentNullException.ThrowIfNull(message);
        return new LoadResult(LoadStatus.Failed) { Message = message };
    }

    /// <summary>
    /// Creates a failed result for an origin that works, but refuses to provide the value. The key's old entry is
    /// removed, so that stale-if-error cannot serve it.
    /// </summary>
    internal static LoadResult Refused(string message) => Failed(message) with { IsRefusal = true };

    /// <summary>Returns a successful result with the options of this result.</summary>
    internal LoadResult WithValue(ReadOnlyMemory<byte> bytes) => this with { Status = LoadStatus.Found, Bytes = bytes };

    internal const int MaxValidatorLength = 512;

    /// <summary>Starts the validators that are for <see cref="GroupOptions.ConfirmValue"/>, not for a loader.</summary>
    internal const string LocalValidatorPrefix = "pinyon:";

    internal static bool IsLocalValidator(string validator) =>
        validator.StartsWith(LocalValidatorPrefix, StringComparison.Ordinal);

    internal static bool IsValidValidator(string validator) =>
        validator.Length is > 0 and <= MaxValidatorLength && Ascii.IsValid(validator);
}
