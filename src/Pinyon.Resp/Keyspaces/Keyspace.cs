using Pinyon.Entries;
using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// The keys of a running command, in Redis's terms: times are Unix times in milliseconds, changes have event names, and
/// a refused write is an error text. The keys are either locked at their owner, or a snapshot of them.
/// </summary>
/// <param name="view">The entries of the declared keys.</param>
/// <param name="clock">Converts the expiration times of <paramref name="view"/> to Unix times.</param>
/// <param name="observer">Receives the keyspace events, or null.</param>
/// <param name="maxReplyLength">The length up to which values may be added to the reply's writer, in bytes.</param>
/// <param name="budget">The node's memory for commands on collections.</param>
internal readonly struct Keyspace(
    IProcedureView view, UnixClock clock, IKeyspaceObserver? observer, long maxReplyLength, MemoryBudget budget)
{
    private readonly long _unixOffset = clock.GetOffset(view.Now);

    /// <summary>The current Unix time in milliseconds. It is the same for all commands of a procedure.</summary>
    public long Now => view.Now + _unixOffset;

    /// <inheritdoc cref="IProcedureView.MaxValueLength"/>
    public int MaxValueLength => view.MaxValueLength;

    /// <summary>Whether <see cref="CheckReplyLength"/> may end the running command in order to get memory.</summary>
    public bool IsRepeatable { get; init; }

    /// <summary>The underlying entries, of which collections read and patch ranges.</summary>
    public IProcedureView View => view;

    public MemoryBudget CollectionBudget => budget;

    /// <summary>Returns the Unix time by which the fields of a key's hash expire during this procedure.</summary>
    public long GetFieldTime(ReadOnlySpan<byte> key) => view.GetLockTime(key) + _unixOffset;

    public bool Contains(ReadOnlySpan<byte> key) => view.TryPeek(key, out _);

    /// <summary>Reads an entry's metadata without counting as an access.</summary>
    public bool TryPeek(ReadOnlySpan<byte> key, out EntryMetadata entry) => view.TryPeek(key, out entry);

    /// <summary>Counts an access to an entry, and returns whether the entry exists.</summary>
    public bool Touch(ReadOnlySpan<byte> key) => view.TryTouch(key, out _);

    /// <summary>Reads the metadata of a string without counting as an access.</summary>
    public StringLookup PeekString(ReadOnlySpan<byte> key, out EntryMetadata entry) =>
        Classify(view.TryPeek(key, out entry), entry);

    /// <summary>
    /// Reads up to <paramref name="maxLength"/> bytes of a string. The bytes are valid until the next read.
    /// </summary>
    public StringLookup ReadString(
        ReadOnlySpan<byte> key, int maxLength, out EntryMetadata entry, out ReadOnlySpan<byte> value) =>
        Classify(view.TryRead(key, out entry, out value, offset: 0, maxLength), entry);

    /// <summary>
    /// Writes a string, or a range of it, as a bulk string, and counts a hit or miss. Writes nothing unless the string
    /// is found.
    /// </summary>
    /// <exception cref="CacheException">The reply would become too large.</exception>
    public StringLookup CopyString(ReadOnlySpan<byte> key, RespWriter reply, long offset = 0, int length = int.MaxValue)
    {
        StringLookup lookup = CopyUncounted(key, reply, offset, length);
        view.CountRead(key, isHit: lookup is not StringLookup.Missing);
        return lookup;
    }

    /// <summary>Does the same as <see cref="CopyString"/>, but leaves the counting to its caller.</summary>
    public StringLookup CopyUncounted(ReadOnlySpan<byte> key, RespWriter reply, long offset, int length)
    {
        while (view.TryTouch(key, out EntryMetadata entry))
        {
            StringLookup lookup = Classify(exists: true, entry);
            int count = (int)Math.Clamp(entry.Length - offset, 0, length);
            if (lookup is StringLookup.Found && !TryWriteRange(key, entry.Version, offset, count, reply)) continue;

            return lookup;
        }

        return StringLookup.Missing;
    }

    /// <summary>Checks that stored bytes may be added to a reply. Call this before the command changes a key.</summary>
    /// <exception cref="CacheException">The reply would become too large.</exception>
    /// <exception cref="ReplyMemoryException">The procedure must be repeated with more memory.</exception>
    public void CheckReplyLength(RespWriter reply, long addedBytes)
    {
        const int GrowthFactor = 4;
        if (IsRepeatable) view.Meter.AddCopy(addedBytes); // One item can be returned many times.
        long replyBytes = reply.Length + addedBytes - (maxReplyLength - view.MaxResultLength);
        if (IsRepeatable && !view.MayCopy(replyBytes) && !view.MayCopy(GrowthFactor * replyBytes))
        {
            throw new ReplyMemoryException();
        }

        if (addedBytes > maxReplyLength - reply.Length) throw ReplyLimit.CreateCommandError(view.MaxResultLength);
    }

    /// <summary>Returns the Unix time at which an entry's time to live ends, or null if it has none.</summary>
    public long? GetExpiresAt(in EntryMetadata entry) => entry.Attributes.ExpiresAt == 0
        ? null
        : TimeMath.SaturatingAdd(entry.Attributes.ExpiresAt, _unixOffset);

    /// <summary>Returns the attributes of a new string.</summary>
    /// <param name="expiresAt">A future Unix time, or null for the group's default time to live.</param>
    public EntryAttributes CreateAttributes(long? expiresAt = null) => expiresAt is { } time
        ? view.CreateAttributes() with { ExpiresAt = time - _unixOffset }
        : view.CreateAttributes();

    /// <summary>Stores a value. Returns an error text if the write was refused and the key is unchanged.</summary>
    public string? Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryAttributes attributes) =>
        KeyspaceErrors.ForStatus(view.Set(key, value, attributes), attributes.Type);

    /// <summary>
    /// Overwrites a range of a string, which is created or padded with zeros if necessary. Returns an error text if the
    /// write was refused and the key is unchanged.
    /// </summary>
    public string? SetRange(ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> bytes) =>
        offset > MaxValueLength - bytes.Length
            ? KeyspaceErrors.ValueTooLarge
            : KeyspaceErrors.ForStatus(view.WriteRange(key, offset, bytes), EntryType.String);

    /// <summary>
    /// Stores the value and attributes of an existing entry of any type under <paramref name="target"/>, which may be
    /// the same key. Returns an error text if the write was refused.
    /// </summary>
    /// <param name="source">The key of an existing entry.</param>
    /// <param name="target">The key to write.</param>
    /// <param name="attributes">The attributes of the written entry.</param>
    public string? Copy(ReadOnlySpan<byte> source, ReadOnlySpan<byte> target, in EntryAttributes attributes)
    {
        // A file's slices are named after its key.
        if (attributes.Type is EntryType.File && !source.SequenceEqual(target)) return RespErrors.WrongType;

        // Eviction does not wait for key locks, so the source can have disappeared since the caller looked it up.
        WriteStatus status = view.Copy(source, target, attributes);
        if (status is WriteStatus.NotFound) return KeyspaceErrors.NoSuchKey;
        if (attributes.Type is not EntryType.Hash) return KeyspaceErrors.ForStatus(status, attributes.Type);

        view.SetLockTime(target, view.GetLockTime(source));
        Notify(KeyspaceEvent.FieldsExpire(Now), target);
        return KeyspaceErrors.ForStatus(status, attributes.Type);
    }

    /// <summary>Removes an entry without an event, and returns whether the entry existed.</summary>
    public bool Remove(ReadOnlySpan<byte> key) => view.Remove(key);

    /// <summary>Removes an entry, reports the event <c>del</c>, and returns whether the entry existed.</summary>
    public bool Delete(ReadOnlySpan<byte> key)
    {
        if (!view.Remove(key)) return false;
        Notify(KeyspaceEvent.Del, key);
        return true;
    }

    /// <summary>
    /// Lets an existing entry expire at a Unix time, or deletes it if that time has passed, and reports the event.
    /// Returns an error text if the change was refused.
    /// </summary>
    public string? Expire(ReadOnlySpan<byte> key, in EntryMetadata entry, long expiresAt)
    {
        if (expiresAt > Now) return SetExpiration(key, entry, expiresAt - _unixOffset, KeyspaceEvent.Expire);
        Delete(key);
        return null;
    }

    /// <summary>
    /// Removes an existing entry's time to live, if it has one, and reports the event. Returns an error text if the
    /// change was refused.
    /// </summary>
    public string? Persist(ReadOnlySpan<byte> key, in EntryMetadata entry) =>
        entry.Attributes.ExpiresAt == 0 ? null : SetExpiration(key, entry, expiresAt: 0, KeyspaceEvent.Persist);

    /// <inheritdoc cref="IProcedureView.GetChangeStamp"/>
    public ulong GetChangeStamp(ReadOnlySpan<byte> key) => view.GetChangeStamp(key);

    /// <summary>Reports an event, as soon as the change is committed.</summary>
    public void Notify(KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key)
    {
        if (observer?.Wants(keyspaceEvent) is not true) return;
        if (view is BufferedView buffer) buffer.Defer(key, CreateNotification(observer, view.GroupName, keyspaceEvent));
        else observer.OnEvent(view.GroupName, keyspaceEvent, key);
    }

    private static Action<byte[]> CreateNotification(IKeyspaceObserver target, string group, KeyspaceEvent change) =>
        key => target.OnEvent(group, change, key);

    private static StringLookup Classify(bool exists, in EntryMetadata entry)
    {
        if (!exists) return StringLookup.Missing;
        return entry.Attributes.Type is EntryType.String ? StringLookup.Found : StringLookup.WrongType;
    }

    // An entry that has been evicted since it was looked up counts as evicted after the change.
    private string? SetExpiration(
        ReadOnlySpan<byte> key, in EntryMetadata entry, long expiresAt, KeyspaceEvent keyspaceEvent)
    {
        WriteStatus status = view.SetExpiration(key, expiresAt, entry.Attributes.TimeToIdle);
        if (status is WriteStatus.Stored) Notify(keyspaceEvent, key);
        return status is WriteStatus.NotFound ? null : KeyspaceErrors.ForStatus(status, entry.Attributes.Type);
    }

    // Writes nothing and returns false if the entry has been evicted since it was looked up.
    private bool TryWriteRange(ReadOnlySpan<byte> key, ulong version, long offset, int count, RespWriter reply)
    {
        int start = reply.Length;
        CheckReplyLength(reply, count);
        reply.WriteBulkHeader(count);
        if (!view.TryCopy(key, version, offset, reply.GetSpan(count + "\r\n"u8.Length)[..count]))
        {
            reply.Truncate(start);
            return false;
        }

        reply.Advance(count);
        reply.WriteLineEnd();
        return true;
    }
}

/// <summary>The result of looking up a key that a command expects to hold a string.</summary>
internal enum StringLookup : byte
{
    Missing,
    Found,
    WrongType,
}
