using System.Runtime.CompilerServices;
using Pinyon.Store.Pages;

namespace Pinyon.Analysis;

/// <summary>Remembers, for all groups of a node, why keys were removed and whether entries were read.</summary>
/// <remarks>
/// A table of all removals fills quickly in a cache of small entries. One key in 16, chosen by its hash, is therefore
/// <i>tracked</i>: its removal also goes into a second table of the same size, which reaches back 16 times as far, and
/// one bit says whether its entry was read. Statistics are extrapolated from the tracked keys. Sampling by hash is from
/// Waldspurger et al., "Efficient MRC Construction with SHARDS" (2015).
/// </remarks>
/// <param name="budgetBytes">The node's memory for entries.</param>
internal sealed class KeyHistory(long budgetBytes)
{
    /// <summary>The number of keys for which one tracked key stands.</summary>
    public const int KeysPerTrackedKey = 16;

    /// <summary>The analysis gets 1/64 of a node's memory for entries.</summary>
    public const int MemoryDivisor = 64;

    /// <summary>How long a takeover explains misses. Later, it would mostly hide keys that are never stored.</summary>
    public const uint MaxTakeoverSeconds = 600;

    /// <summary>The value of <see cref="Now"/> when the node starts.</summary>
    public const uint StartTime = 1;

    private const int TrackingShift = 29;
    private const int BitsPerWord = 64;
    private const int RecentReadCount = 2048;

    // These three tables use 3/4 of the memory of the analysis. The rest is for the groups' counters.
    private readonly NativeWords _readBits = new(Math.Max(budgetBytes / MemoryDivisor / 8 / sizeof(ulong), 1));

    // The hashes of recently read keys. A hit on a popular key then causes no CPU cache miss in the large bit table.
    private readonly ulong[] _recentReads = new ulong[RecentReadCount];

    private volatile uint _lastTakeoverAt;
    private volatile bool _followsCrash;

    public RemovalTable AllKeys { get; } = new(budgetBytes / MemoryDivisor * 5 / 16);

    public RemovalTable TrackedKeys { get; } = new(budgetBytes / MemoryDivisor * 5 / 16);

    /// <summary>The seconds since the node started, plus one, as of the last <see cref="Tick"/>.</summary>
    public uint Now { get; private set; } = StartTime;

    /// <summary>Whether this process has replaced a crashed one within <see cref="MaxTakeoverSeconds"/>.</summary>
    public bool IsCrashRecent => _followsCrash && GetAge(StartTime) < MaxTakeoverSeconds;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool IsTracked(ulong hash) => (hash >> TrackingShift) % KeysPerTrackedKey == 0;

    public void Tick(long milliseconds) => Now = (uint)(milliseconds / TimeSpan.MillisecondsPerSecond) + 1;

    /// <summary>Returns the seconds that have passed since an earlier <see cref="Now"/>, or since the start.</summary>
    public uint GetAge(uint time) => Now - Math.Clamp(time, 1, Now);

    /// <summary>Returns for how many seconds a key that has no record in a table is known to be missing.</summary>
    public uint GetReach(RemovalTable table) => GetAge(Math.Max(table.CompleteSince, _lastTakeoverAt));

    /// <summary>Records that this node now serves keys of whose past it knows nothing.</summary>
    public void RecordTakeover() => _lastTakeoverAt = Now;

    /// <summary>Records that this node's previous process has crashed shortly before this one started.</summary>
    public void RecordCrash() => _followsCrash = true;

    public void RecordRemoval(ulong hash, MissCause cause)
    {
        AllKeys.Add(hash, new Removal(cause, Now));
        if (!IsTracked(hash)) return;

        TrackedKeys.Add(hash, new Removal(cause, Now));
        _recentReads[hash % RecentReadCount] = 0;
        if (WasRead(hash)) _readBits[GetWord(hash)] &= ~GetBit(hash);
    }

    /// <summary>Records a hit on a tracked key.</summary>
    public void RecordRead(ulong hash)
    {
        if (_recentReads[hash % RecentReadCount] == hash) return;

        _recentReads[hash % RecentReadCount] = hash;
        if (!WasRead(hash)) _readBits[GetWord(hash)] |= GetBit(hash);
    }

    /// <summary>Returns whether a tracked key had a hit since its last removal. A few keys share their bit.</summary>
    public bool WasRead(ulong hash) => (_readBits[GetWord(hash)] & GetBit(hash)) != 0;

    private static ulong GetBit(ulong hash) => 1UL << (int)(hash % BitsPerWord);

    private long GetWord(ulong hash) => (long)Math.BigMul(hash, (ulong)_readBits.Length, out _);
}
