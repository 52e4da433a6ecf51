using System.Runtime.CompilerServices;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Entries;

/// <summary>
/// Reads entries from a group's store. Separates the prefix from the value, and applies invalidation watermarks and
/// expiration.
/// </summary>
internal sealed class EntryReader(EntryStore store, EntryFloors floors, MonotonicTime time)
{
    /// <summary>Looks up a key and copies its value out of the store.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="longest">
    /// The maximum number of bytes to copy. A larger entry is reported as <see cref="EntryState.TooLong"/>.
    /// </param>
    public EntryLook Look(in CacheKey key, int longest = int.MaxValue)
    {
        long now = time.Now;
        var sink = new CopySink(longest);
        if (store.Read(key.Entry, now, ref sink) is not ReadStatus.Found) return new EntryLook(EntryState.Absent);
        return sink.Value is null
            ? new EntryLook(EntryState.TooLong, Version: sink.Info.Version)
            : LookAt(key, sink, now);
    }

    /// <summary>Looks up a key and pins its entry, so that the value can be read in place.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="look">The lookup result, without the value.</param>
    /// <param name="pin">The pinned memory, or null if the entry was not found. The caller must dispose it.</param>
    /// <param name="start">The offset of the value in the pinned bytes, after the prefix.</param>
    /// <returns>False if the store's limit on pinned memory is reached.</returns>
    public bool TryPin(in CacheKey key, out EntryLook look, out EntryPin? pin, out int start)
    {
        long now = time.Now;
        look = new EntryLook(EntryState.Absent);
        start = 0;
        if (!TryPinStored(key, out pin, out byte[] prefix)) return false;
        if (pin is null) return true;

        if (pin.Info.Mark) start = EntryPrefix.Read(prefix).Length;
        look = LookAt(key, new CopySink(prefix, pin.Info), now) with { Value = default };
        if (look.State is EntryState.Found) return true;

        pin.Dispose();
        pin = null;
        return true;
    }

    /// <summary>Pins the raw bytes of an entry, including the prefix, without checking watermarks.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="pin">The pinned memory, or null if the key has no entry. The caller must dispose it.</param>
    /// <param name="prefix">
    /// A copy of the entry's first bytes, which include the whole prefix; empty if the entry has no prefix.
    /// </param>
    /// <returns>False if the store's limit on pinned memory is reached.</returns>
    public bool TryPinStored(in CacheKey key, out EntryPin? pin, out byte[] prefix)
    {
        prefix = [];
        if (!store.TryPin(key.Entry, time.Now, out pin)) return LengthOf(key) == 0;
        if (pin.Info.Mark) prefix = FirstBytes(pin);
        return true;
    }

    /// <summary>Looks up a key and locates its value in the store without pinning or copying it.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="info">The store's metadata for the entry.</param>
    /// <param name="start">The offset of the value in the stored bytes, after the prefix.</param>
    public EntryLook Locate(in CacheKey key, out EntryInfo info, out int start)
    {
        long now = time.Now;
        var sink = new PrefixSink();
        info = default;
        start = 0;
        if (store.Read(key.Entry, now, ref sink) is not ReadStatus.Found) return new EntryLook(EntryState.Absent);
        info = sink.Info;
        byte[] prefix = sink.Prefix ?? [];
        if (info.Mark) start = EntryPrefix.Read(prefix).Length;
        return LookAt(key, new CopySink(prefix, info), now) with { Value = default };
    }

    /// <inheritdoc cref="EntryStore.TryReadPart"/>
    public bool TryReadPart(in CacheKey key, ulong version, long start, Span<byte> target) =>
        store.TryReadPart(key.Entry, version, start, target, time.Now);

    /// <summary>Looks up a key, and returns both its value and the metadata that an update must preserve.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="kept">The entry's expiration times and tags, or <c>default</c> if nothing is stored.</param>
    public EntryLook Look(in CacheKey key, out KeptEntry kept)
    {
        long now = time.Now;
        var sink = new CopySink(int.MaxValue);
        kept = default;
        if (store.Read(key.Entry, now, ref sink) is not ReadStatus.Found) return new EntryLook(EntryState.Absent);
        kept = KeptEntry.Of(sink.Info, sink.Value!);
        return LookAt(key, sink, now);
    }

    /// <summary>Looks up a key's state and metadata without returning the value.</summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="kept">The entry's expiration times and tags, or <c>default</c> if nothing is stored.</param>
    public EntryLook Peek(in CacheKey key, out KeptEntry kept)
    {
        long now = time.Now;
        var sink = new PrefixSink();
        kept = default;
        if (store.Read(key.Entry, now, ref sink) is not ReadStatus.Found) return new EntryLook(EntryState.Absent);
        byte[] prefix = sink.Prefix ?? [];
        kept = KeptEntry.Of(sink.Info, prefix);
        return LookAt(key, new CopySink(prefix, sink.Info), now) with { Value = default };
    }

    /// <summary>
    /// Returns a copy of an entry's raw bytes, including the prefix, or null if the entry is missing or too large.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="info">The store's metadata for the entry.</param>
    /// <param name="longest">The maximum number of bytes to copy.</param>
    public byte[]? ReadStored(in CacheKey key, out EntryInfo info, int longest = int.MaxValue)
    {
        var sink = new CopySink(longest);
        store.Read(key.Entry, time.Now, ref sink);
        info = sink.Info;
        return sink.Value;
    }

    /// <inheritdoc cref="EntryFloors.IsOvertaken"/>
    public bool IsOvertaken(ulong version, ReadOnlySpan<byte> tags) => floors.IsOvertaken(version, tags);

    /// <summary>
    /// Returns the stored length of an entry in bytes without copying it, or 0 if the key has no entry.
    /// </summary>
    public long LengthOf(in CacheKey key)
    {
        var sink = new CopySink(-1);
        store.Read(key.Entry, time.Now, ref sink);
        return sink.Info.Length;
    }

    /// <summary>
    /// Returns whether a scanned entry is visible to callers: not invalidated, stale or a cached "not found". The check
    /// counts as an access only if the entry has a prefix and is too large for the scan to copy.
    /// </summary>
    /// <param name="entry">The entry that the scan is visiting.</param>
    /// <param name="slot">The slot of the entry's key.</param>
    /// <param name="isPlain">Whether the group has no loader, so that it has no stale or negative entries.</param>
    public bool Shows(scoped in ScannedEntry entry, int slot, bool isPlain)
    {
        EntryInfo info = entry.Info;
        bool needsPrefix = info.Mark && !(isPlain && info.Version > floors.Highest);
        if (!needsPrefix) return !floors.Hides(info.Version, slot, tags: default);
        if (!entry.TryReadValue(out ReadOnlySpan<byte> stored, out info))
        {
            return Peek(new CacheKey(entry.Key.ToArray()), out _).State is EntryState.Found;
        }

        if (!info.Mark) return !floors.Hides(info.Version, slot, tags: default);
        var prefix = EntryPrefix.Read(stored);
        bool isOverdue = prefix is { RefreshAt: not 0, ExpiresAt: not 0 }
            && time.Now >= Math.Max(prefix.RefreshAt, prefix.ExpiresAt);
        return !prefix.IsAbsent && !isOverdue && !floors.Hides(info.Version, slot, prefix.Tags);
    }

    /// <summary>
    /// Returns whether a watermark invalidates a scanned entry. The check counts as an access only if the entry has a
    /// prefix and is too large for the scan to copy.
    /// </summary>
    /// <param name="entry">The entry that the scan is visiting.</param>
    /// <param name="slot">The slot of the entry's key.</param>
    /// <param name="version">The version that was checked, for a conditional removal.</param>
    public bool IsHidden(scoped in ScannedEntry entry, int slot, out ulong version)
    {
        EntryInfo info = entry.Info;
        version = info.Version;
        if (floors.Hides(version, slot, tags: default)) return true;
        if (!info.Mark) return false;
        if (!entry.TryReadValue(out ReadOnlySpan<byte> stored, out info))
        {
            EntryLook look = Peek(new CacheKey(entry.Key.ToArray()), out _);
            version = look.Version;
            return look is { State: EntryState.Absent, Version: > 0 };
        }

        version = info.Version;
        return floors.Hides(version, slot, info.Mark ? EntryPrefix.Read(stored).Tags : default);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private EntryLook LookAt(in CacheKey key, in CopySink sink, long now)
    {
        EntryInfo info = sink.Info;
        if (info.Mark) return LookMarked(key, sink, now);
        return floors.Hides(info.Version, key.Slot, tags: default)
            ? new EntryLook(EntryState.Absent, Version: info.Version)
            : new EntryLook(EntryState.Found, sink.Value, info.Flags, info.Version)
            {
                TimeToLive = EntryTimes.Remaining(info.ExpiresAt, now),
                IsExpired = info.Version <= floors.Expired,
                CopyFor = CopyLife(info.Idle, info.ExpiresAt, now),
            };
    }

    private EntryLook LookMarked(in CacheKey key, in CopySink sink, long now)
    {
        EntryInfo info = sink.Info;
        var prefix = EntryPrefix.Read(sink.Value!);
        if (floors.Hides(info.Version, key.Slot, prefix.Tags))
        {
            return new EntryLook(EntryState.Absent, Version: info.Version);
        }

        if (prefix.IsAbsent)
        {
            return new EntryLook(
                EntryState.KnownAbsent, Version: info.Version, TimeToLive: EntryTimes.Remaining(info.ExpiresAt, now));
        }

        // An entry past its refresh time is still served. An entry past its time to live is served only shortly after a
        // failed load, which postponed the refresh time (stale-if-error).
        bool isDue = prefix.RefreshAt != 0 && now >= prefix.RefreshAt;
        long expiresAt = prefix.RefreshAt == 0 ? info.ExpiresAt : prefix.ExpiresAt;
        bool isOverdue = isDue && expiresAt != 0 && now >= expiresAt;
        return new EntryLook(
            isOverdue ? EntryState.Overdue : EntryState.Found,
            sink.Value.AsMemory(prefix.Length),
            info.Flags,
            info.Version,
            EntryTimes.Remaining(expiresAt, now),
            isDue && !isOverdue)
        {
            IsExpired = info.Version <= floors.Expired,
            CopyFor = isDue ? 0 : CopyLife(info.Idle, prefix.RefreshAt == 0 ? expiresAt : prefix.RefreshAt, now),
        };
    }

    private static byte[] FirstBytes(EntryPin pin)
    {
        byte[] first = new byte[Math.Min(pin.Info.Length, EntryPrefix.MaxLength)];
        int filled = 0;
        for (int i = 0; filled < first.Length; i++)
        {
            ReadOnlySpan<byte> piece = pin.Pieces[i].Span;
            piece = piece[..Math.Min(piece.Length, first.Length - filled)];
            piece.CopyTo(first.AsSpan(filled));
            filled += piece.Length;
        }

        return first;
    }

    // Returns how long the entry may stay in a near cache, in milliseconds. Near-cache hits do not reset the owner's
    // idle timer, so the lifetime is at most a third of the time to idle; the next read at the owner then resets the
    // timer.
    private static long CopyLife(long idle, long endsAt, long now)
    {
        long life = endsAt == 0
            ? EntryTimes.CopyLife
            : Math.Min(EntryTimes.CopyLife, EntryTimes.Remaining(endsAt, now));
        return idle == 0 ? life : Math.Min(life, Math.Max(1, idle / 3));
    }

    /// <summary>Receives an entry from the store into a new array.</summary>
    /// <param name="longest">
    /// The maximum number of bytes to copy. For a larger entry, only the metadata is captured.
    /// </param>
    private struct CopySink(int longest) : IEntrySink
    {
        public byte[]? Value;
        public EntryInfo Info;

        public CopySink(byte[] value, in EntryInfo info)
            : this(int.MaxValue)
        {
            Value = value;
            Info = info;
        }

        public Span<byte> Reserve(scoped in EntryInfo info) =>
            Value = info.Length <= longest ? GC.AllocateUninitializedArray<byte>((int)info.Length) : null;

        public void Commit(scoped in EntryInfo info) => Info = info;
    }

    /// <summary>
    /// Receives an entry's metadata from the store and, if the entry has a prefix, copies enough leading bytes to
    /// contain that prefix.
    /// </summary>
    private struct PrefixSink : IEntrySink
    {
        public byte[]? Prefix;
        public EntryInfo Info;

        public static bool TakesFirstBytes => true;

        public Span<byte> Reserve(scoped in EntryInfo info) => Prefix = info.Mark
            ? GC.AllocateUninitializedArray<byte>((int)Math.Min(info.Length, EntryPrefix.MaxLength))
            : null;

        public void Commit(scoped in EntryInfo info) => Info = info;
    }
}
