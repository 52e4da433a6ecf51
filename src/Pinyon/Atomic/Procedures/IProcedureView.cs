using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>
/// The entries of a procedure's declared keys. Reads see the procedure's own writes, and other callers see either
/// all of the writes or none. Writes are never rolled back.
/// </summary>
/// <remarks>
/// Using an undeclared key, or writing in a read-only procedure, throws <see cref="InvalidOperationException"/>.
/// Reads never call the group's loader. An entry can expire or be evicted between two calls.
/// </remarks>
internal interface IProcedureView
{
    /// <summary>The name of the group that the keys belong to.</summary>
    string GroupName { get; }

    /// <summary>
    /// Counts the procedure's work. The view counts the bytes that it copies, and the procedure must count its own
    /// loops. Until its first write, a procedure can thus be interrupted, and is then repeated on a worker.
    /// </summary>
    WorkMeter Meter { get; }

    /// <summary>When the procedure began, in milliseconds on the clock by which entries expire.</summary>
    long Now { get; }

    /// <summary>The upper limit on the length of a value. A shorter value may still not fit in the store.</summary>
    int MaxValueLength { get; }

    /// <summary>Replaces <see cref="MaxValueLength"/> for a collection that grows by <see cref="Patch"/>.</summary>
    int MaxCollectionLength => MaxValueLength;

    /// <summary>The maximum length of a procedure's result, and of the bytes that one read returns.</summary>
    int MaxResultLength { get; }

    /// <summary>The length of the longest value that a caller should rewrite when it could patch it instead.</summary>
    int MaxRewrittenLength => MaxResultLength;

    /// <summary>
    /// Returns whether the caller has reserved memory for copies of stored values with the given total length. Call
    /// this method before the first write. If it returns false, return at once: the caller then reserves the memory and
    /// repeats the procedure. A procedure that has changed the store cannot be repeated, and always gets true.
    /// </summary>
    bool MayCopy(long bytes);

    /// <summary>Reports that all written values are consistent, so that long work may follow without a lock.</summary>
    void EndCommand()
    {
    }

    /// <summary>
    /// Creates a buffer in front of this view, with which a procedure stays interruptible after its first write.
    /// Returns null if the view's own writes are discarded after an interruption.
    /// </summary>
    BufferedView? CreateBuffer();

    /// <summary>Returns the time until which others could read a key's value, and at which its fields stay.</summary>
    long GetLockTime(ReadOnlySpan<byte> key) => Now;

    /// <summary>Gives a key that has just been written the lock time of the key from which its value came.</summary>
    void SetLockTime(ReadOnlySpan<byte> key, long time);

    /// <summary>Returns whether a key has an entry apart from the buffered writes of a transaction.</summary>
    bool IsStored(ReadOnlySpan<byte> key) => TryPeek(key, out _);

    /// <summary>Reads an entry's metadata without counting as an access. Returns false if the key is missing.</summary>
    bool TryPeek(ReadOnlySpan<byte> key, out EntryMetadata entry);

    /// <summary>Reads an entry's metadata, and counts as an access. Returns false if the key is missing.</summary>
    bool TryTouch(ReadOnlySpan<byte> key, out EntryMetadata entry);

    /// <summary>Reads an entry's metadata and a range of its value, and counts as an access.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="entry">The entry's metadata.</param>
    /// <param name="value">The part of the range that lies within the value. It is valid until the next read.</param>
    /// <param name="offset">The position of the range's first byte.</param>
    /// <param name="maxLength">The length of the range.</param>
    /// <returns>False if the key is missing.</returns>
    /// <exception cref="CacheException">The bytes to return exceed <see cref="MaxResultLength"/>.</exception>
    bool TryRead(
        scoped ReadOnlySpan<byte> key,
        out EntryMetadata entry,
        out ReadOnlySpan<byte> value,
        long offset = 0,
        int maxLength = int.MaxValue);

    /// <summary>Copies a range of a value without counting as an access.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="version">The version of the entry, within whose value the range must lie.</param>
    /// <param name="offset">The position of the range's first byte.</param>
    /// <param name="destination">Receives the range, and determines its length.</param>
    /// <returns>False if the key no longer has that version, for example because the entry was evicted.</returns>
    bool TryCopy(ReadOnlySpan<byte> key, ulong version, long offset, Span<byte> destination);

    /// <summary>Counts a client's read in the group's statistics of gets and hits.</summary>
    void CountRead(ReadOnlySpan<byte> key, bool isHit);

    /// <summary>Returns the attributes of a new entry, which has the group's default expiration.</summary>
    EntryAttributes CreateAttributes();

    /// <summary>Stores a value with exactly the given attributes.</summary>
    /// <returns><see cref="WriteStatus.Stored"/>, or the reason why the value does not fit.</returns>
    WriteStatus Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryAttributes attributes);

    /// <summary>Stores the value of <paramref name="source"/> under <paramref name="target"/>.</summary>
    /// <returns>The same as <see cref="Set"/>, or <see cref="WriteStatus.NotFound"/> for a missing source.</returns>
    WriteStatus Copy(ReadOnlySpan<byte> source, ReadOnlySpan<byte> target, in EntryAttributes attributes) =>
        TryRead(source, out _, out ReadOnlySpan<byte> value) ? Set(target, value, attributes) : WriteStatus.NotFound;

    /// <summary>
    /// Overwrites or extends a value at an offset, and fills any gap with zeros. An existing entry retains its
    /// attributes, and a missing one is created with <see cref="CreateAttributes"/>.
    /// </summary>
    /// <inheritdoc cref="Set" path="/returns"/>
    WriteStatus WriteRange(ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> bytes);

    /// <summary>
    /// Changes the length and some ranges of an existing value. The entry retains its attributes.
    /// </summary>
    /// <param name="key">The key to write.</param>
    /// <param name="version">The version of the entry to change.</param>
    /// <param name="patch">The change. The caller may reuse it afterwards.</param>
    /// <returns>
    /// <see cref="WriteStatus.Stored"/>; <see cref="WriteStatus.NotFound"/> if the key no longer has that version; or
    /// the reason why the value does not fit, in which case the entry is unchanged.
    /// </returns>
    WriteStatus Patch(ReadOnlySpan<byte> key, ulong version, ValuePatch patch);

    /// <summary>
    /// Sets an entry's <see cref="EntryAttributes.ExpiresAt"/> and <see cref="EntryAttributes.TimeToIdle"/>.
    /// </summary>
    /// <returns>
    /// <see cref="WriteStatus.Stored"/>; <see cref="WriteStatus.NotFound"/> if the key is missing or has been evicted;
    /// or <see cref="WriteStatus.OutOfMemory"/> if the entry is unchanged because the change needs more memory.
    /// </returns>
    WriteStatus SetExpiration(ReadOnlySpan<byte> key, long expiresAt, long timeToIdle);

    /// <summary>Removes an entry, and returns false if the key was missing. Leaves a tombstone either way.</summary>
    bool Remove(ReadOnlySpan<byte> key);

    /// <summary>
    /// Returns a number that stays the same until the key's entry is written, removed, invalidated, expired or evicted.
    /// The stamp of a missing key changes when the key is written, even if the key is missing again afterwards.
    /// </summary>
    /// <remarks>
    /// An existing entry's stamp is its version. A missing key's stamp also changes if the key gets another owner, or
    /// if its owner has to remember the stamps of too many missing keys.
    /// </remarks>
    ulong GetChangeStamp(ReadOnlySpan<byte> key);
}
