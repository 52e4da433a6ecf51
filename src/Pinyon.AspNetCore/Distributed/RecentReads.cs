namespace Pinyon.AspNetCore.Distributed;

/// <summary>Remembers the reads that have renewed a sliding expiration recently enough to cover a refresh.</summary>
/// <remarks>
/// A session is read when its request starts, and refreshed when the request ends. To save the second call, an entry is
/// stored with a time to idle that exceeds its sliding expiration by a small margin. A read at time t then keeps the
/// entry for as long as a refresh at any time up to t plus the margin has to. The entry's flags record the margin,
/// because a read does not return the time to idle, and because other writers add no margin.
/// </remarks>
internal sealed class RecentReads
{
    /// <summary>The margin is a thousandth of the sliding expiration, up to <see cref="MaxMargin"/>.</summary>
    private const int MarginDivisor = 1000;

    /// <summary>The largest margin in milliseconds.</summary>
    private const uint MaxMargin = 1000;

    /// <summary>The flags of an entry with a margin are this number plus the margin in milliseconds.</summary>
    private const uint FlagsBase = 0x5344_0000;

    private const int SlotCount = 1024;
    private const int MaxKeyLength = 256;

    /// <summary>One read for each hash of a key. A read that is replaced or not recorded only costs a call.</summary>
    private readonly Slot[] _slots = new Slot[SlotCount];

    /// <summary>Returns a value whose time to idle includes a margin, which its flags record.</summary>
    public static CacheValue AddMargin(CacheValue value)
    {
        if (value.TimeToIdle is not { } sliding) return value;
        long margin = Math.Min((long)sliding.TotalMilliseconds / MarginDivisor, MaxMargin);
        if (margin <= 0 || sliding > TimeSpan.MaxValue - TimeSpan.FromMilliseconds(margin)) return value;

        TimeSpan timeToIdle = sliding + TimeSpan.FromMilliseconds(margin);
        return value with { TimeToIdle = timeToIdle, Flags = FlagsBase + (uint)margin };
    }

    /// <summary>Records a read, or a write, that has reached the key's owner.</summary>
    /// <param name="key">The key.</param>
    /// <param name="flags">The flags of the entry that was read.</param>
    /// <param name="startedAt">The time before the read was sent, in milliseconds.</param>
    public void Record(string key, uint flags, long startedAt)
    {
        uint margin = unchecked(flags - FlagsBase);
        if (margin > MaxMargin || key.Length > MaxKeyLength) return;

        ref Slot slot = ref GetSlot(key);
        if (!slot.TryClaim()) return;
        slot.Key = key;
        slot.CoversUntil = startedAt + margin;
        slot.Release();
    }

    /// <summary>Forgets a key's read. Returns true if that read covers a refresh at <paramref name="now"/>.</summary>
    public bool TryTake(string key, long now)
    {
        ref Slot slot = ref GetSlot(key);
        if (!slot.TryClaim()) return false;
        bool isRecorded = slot.Key == key;
        bool covers = isRecorded && now < slot.CoversUntil;
        if (isRecorded) slot.Key = null;
        slot.Release();
        return covers;
    }

    private ref Slot GetSlot(string key) => ref _slots[StringComparer.Ordinal.GetHashCode(key) & (SlotCount - 1)];

    private struct Slot
    {
        public string? Key;
        public long CoversUntil;
        private int _isClaimed;

        /// <summary>Returns false instead of waiting if another thread uses the slot.</summary>
        public bool TryClaim() => Interlocked.Exchange(ref _isClaimed, 1) == 0;

        public void Release() => Volatile.Write(ref _isClaimed, 0);
    }
}
