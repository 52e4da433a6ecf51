using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.NearCaching;

/// <summary>Remembers this node's latest read of other members' keys, for all groups.</summary>
/// <remarks>
/// The table is a four-way set-associative cache without locks. A record can be replaced, confused with that of
/// another key, or torn by concurrent writes. That only delays a copy, or requests one in vain.
/// </remarks>
/// <param name="memory">The tracking budget, of which the table takes up to an eighth at its first use.</param>
internal sealed class RecentReadTable(MemoryBudget memory)
{
    /// <summary>How long a read is remembered, in milliseconds.</summary>
    public const int Retention = 10_000;

    private const int Ways = 4;
    private const int BytesPerRead = 16;
    private const int MaxReads = 128 << 10;
    private const int MemoryDivisor = 8;

    private RecentRead[]? _reads;
    private uint _replacements;

    /// <summary>Returns the record of a key, or a null reference.</summary>
    public ref RecentRead Find(ulong keyHash, long now)
    {
        if (_reads is not { } reads) return ref Unsafe.NullRef<RecentRead>();
        foreach (ref RecentRead read in GetSet(reads, keyHash))
        {
            if (read.Tag == GetTag(keyHash) && read.IsCurrent(now)) return ref read;
        }

        return ref Unsafe.NullRef<RecentRead>();
    }

    /// <summary>Returns the record of a key, which has the state <see cref="ReadState.None"/> if it is new.</summary>
    public ref RecentRead FindOrAdd(ulong keyHash, long now)
    {
        ref RecentRead found = ref Find(keyHash, now);
        if (!Unsafe.IsNullRef(ref found)) return ref found;

        Span<RecentRead> set = GetSet(_reads ?? Allocate(), keyHash);
        int way = 0;
        while (way < Ways && set[way].IsCurrent(now)) way++;

        // Rotate the victim of a full set. With LRU, keys that are read in a cycle would all replace each other.
        if (way == Ways) way = (int)(_replacements++ % Ways);
        set[way] = new RecentRead { Tag = GetTag(keyHash) };
        return ref set[way];
    }

    private static uint GetTag(ulong keyHash) => (uint)(keyHash >> 40);

    private static Span<RecentRead> GetSet(RecentRead[] reads, ulong keyHash) =>
        reads.AsSpan((int)keyHash & (reads.Length - Ways), Ways);

    private RecentRead[] Allocate()
    {
        long wanted = Math.Clamp(memory.MaxBytes / MemoryDivisor / BytesPerRead, Ways, MaxReads);
        var reads = new RecentRead[1 << BitOperations.Log2((ulong)wanted)];
        if (Interlocked.CompareExchange(ref _reads, reads, null) is null) memory.Reserve(reads.Length * BytesPerRead);
        return _reads;
    }
}

/// <summary>What has happened at the latest read of a key, or to its copy since.</summary>
internal enum ReadState : byte
{
    None,

    /// <summary>The read has found another version than the previous one, or its copy was invalidated unread.</summary>
    Changing,

    Read,

    /// <summary>The owner has granted a copy, which has not been read yet.</summary>
    Copied,

    /// <summary>The copy has served a read.</summary>
    CopyUsed,
}

/// <summary>One record of the <see cref="RecentReadTable"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct RecentRead
{
    public ulong Version;

    /// <summary>The low bits of the monotonic time of the read, or of the time at which its copy expires.</summary>
    public int Time;

    public ReadState State;

    private ushort _lowTag;
    private byte _highTag;

    /// <summary>
    /// 24 bits of the key's hash. With 16, one table in eight confuses two of 24,000 keys, and neither gets a copy.
    /// </summary>
    public uint Tag
    {
        readonly get => ((uint)_highTag << 16) | _lowTag;
        init
        {
            _lowTag = (ushort)value;
            _highTag = (byte)(value >> 16);
        }
    }

    /// <summary>Returns the milliseconds since <see cref="Time"/>, which are negative while a copy lives.</summary>
    public readonly int GetAge(long now) => (int)now - Time;

    public readonly bool IsCurrent(long now) =>
        State is not ReadState.None && GetAge(now) is >= -RecentReadTable.Retention and < RecentReadTable.Retention;
}
