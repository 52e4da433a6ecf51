using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>The result for one item of a request to another member.</summary>
/// <param name="Status">The outcome of the operation for this item.</param>
/// <param name="Value">The data for the caller: a value that was read, a procedure's result, or a report.</param>
/// <param name="Flags">The entry's flags.</param>
/// <param name="Version">
/// The entry's current version at the owner, or the version assigned to the write; zero if there is none. A load that
/// finds nothing has at least the version of the key's last delete, and a read-only procedure has the highest version
/// among the keys that it has looked up.
/// </param>
/// <param name="TimeToLive">
/// The entry's remaining time to live in milliseconds, or zero if the entry does not expire.
/// </param>
/// <param name="Owner">
/// The member to which the caller sends the item next. Only <see cref="PeerStatus.Moved"/>,
/// <see cref="PeerStatus.TryAgain"/> and <see cref="PeerStatus.UpdatePostponed"/> have one.
/// </param>
internal readonly record struct PeerResult(
    PeerStatus Status,
    ReadOnlyMemory<byte> Value = default,
    uint Flags = 0,
    ulong Version = 0,
    long TimeToLive = 0,
    Member? Owner = null)
{
    /// <summary>
    /// The maximum length in bytes of a value that is copied into a message. A larger value is streamed in chunks
    /// directly from where it is stored.
    /// </summary>
    public const int MaxInlineValueLength = 64 << 10;

    /// <summary>The data type of the entry that a read found. The caller must check it.</summary>
    public EntryType Type { get; init; }

    /// <summary>The entry's content type, or null if it has none.</summary>
    public string? ContentType { get; init; }

    /// <summary>Where the value comes from.</summary>
    public CacheStatus CacheStatus { get; init; }

    /// <summary>The version that a revalidated entry keeps as its ETag, or zero if that is its own version.</summary>
    public ulong ETagVersion { get; init; }

    /// <summary>
    /// Whether the entry counts as expired because of a clear. An in-process (L1) cache may then return the value only
    /// as a fail-safe, when loading a fresh value fails.
    /// </summary>
    public bool IsExpired { get; init; }

    /// <summary>
    /// Whether the owner would have loaded the key if it had a loader. A caller that has a loader then refreshes a
    /// found entry, or loads a missing key. <see cref="CacheStatus"/> shows whether a missing key has a stale value.
    /// </summary>
    public bool IsNotLoaded { get; init; }

    /// <summary>
    /// How many milliseconds the caller may serve this entry from its near cache under the read lease, counted from
    /// when the request was sent. Zero means that the entry must not be stored in the near cache.
    /// </summary>
    public long NearCacheMilliseconds { get; init; }

    /// <summary>
    /// A large value that is streamed instead of being held in <see cref="Value"/>. The recipient must dispose the
    /// stream. Only the first result of a reply can have one.
    /// </summary>
    public ValueStream? Stream { get; init; }

    /// <summary>The length of the value in bytes, whether the value is in memory or streamed.</summary>
    public long Length => Stream?.Length ?? Value.Length;

    /// <summary>The operation-specific data of any type, or null if the result has none.</summary>
    public PeerDetail? Detail { get; init; }

    /// <summary>The size in bytes of the value and of the variable-length data in the detail.</summary>
    public long Bytes => Length + (Detail?.Bytes ?? 0);

    /// <summary>The clock in the result's <see cref="ClockRejection"/>, or zero if it has none.</summary>
    public ulong RejectionClock => (Detail as ClockRejection)?.Clock ?? 0;

    /// <summary>The message in the result's <see cref="PeerError"/>, or an empty string if it has none.</summary>
    public string ErrorMessage => (Detail as PeerError)?.Message ?? "";

    /// <summary>
    /// Additional entry metadata in results of <see cref="PeerOperation.Touch"/>, and of a read that returns only part
    /// of the value; otherwise null.
    /// </summary>
    public PeerEntryMetadata? Metadata
    {
        get => Detail as PeerEntryMetadata;
        init => Detail = value;
    }

    /// <summary>
    /// The number of bytes that the receiver withheld because of a limit in the item: those that the item's
    /// <see cref="PeerReadOptions"/> exclude from the start of the value, or a procedure's
    /// <see cref="ProcedureSize"/>.
    /// </summary>
    public int OmittedLength => Detail switch
    {
        PeerEntryMetadata whole => (int)Math.Clamp(whole.Length - Length, 0, int.MaxValue),
        ProcedureSize size when Status is PeerStatus.NeedsMemory => size.Length,
        _ => 0,
    };

    /// <summary>The page of keys in a result of <see cref="PeerOperation.Scan"/>; otherwise null.</summary>
    public PeerScanPage? Page
    {
        get => Detail as PeerScanPage;
        init => Detail = value;
    }

    /// <summary>
    /// Returns a copy of a result whose whole value is in memory, without the bytes that <paramref name="options"/>
    /// exclude.
    /// </summary>
    public PeerResult Trim(PeerReadOptions? options)
    {
        if (options is null || Status is not PeerStatus.Found) return this;

        // A position refers to a file, and not to its description.
        Index start = Type is EntryType.File ? Index.Start : options.Start;
        int omitted = Value.Length > options.MaxLength ? Value.Length : ValueStream.GetOffset(start, Value.Length);
        if (omitted == 0) return this;

        // Do not return an empty slice, which would keep the whole value in memory.
        ReadOnlyMemory<byte> rest = omitted == Value.Length ? default : Value[omitted..];
        return this with { Value = rest, Metadata = new PeerEntryMetadata(Value.Length), NearCacheMilliseconds = 0 };
    }

    /// <summary>
    /// Reads <see cref="Stream"/> into memory, and returns a copy of the result that has the bytes in
    /// <see cref="Value"/>.
    /// </summary>
    /// <exception cref="PeerException">The rest of the value could not be received.</exception>
    public async ValueTask<PeerResult> ReadToEndAsync(CancellationToken cancellationToken)
    {
        await using ValueStream stream = Stream!;
        byte[] value = ByteArrays.Allocate((int)stream.Length);
        await stream.FillAsync(value, cancellationToken);
        return this with { Value = value, Stream = null };
    }
}
