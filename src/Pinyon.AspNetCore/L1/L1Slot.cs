using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.L1;

/// <summary>
/// One slot of an <see cref="L1Table{TKey}"/>: a key, its entry, and the <i>verdict</i>, which is the result of the
/// entry's last full check. A hit needs no other memory of the entry while the verdict holds.
/// </summary>
/// <remarks>
/// A slot is a sequence lock. A writer makes <see cref="Sequence"/> odd, changes the slot, and makes it even again. A
/// reader reads the sequence, copies the fields, and uses them only if <see cref="IsUnchanged"/>. Only the holder of
/// the table's lock changes the key and the entry. A reader stores a verdict without that lock, because each tag
/// removal sends all entries through the full check, and the readers would then queue for it.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal struct L1Slot<TKey>
{
    /// <summary>The highest value of <see cref="Uses"/>. A higher one adapts more slowly to new keys.</summary>
    private const int MaxUses = 3;

    public int Sequence;

    /// <summary>The hash of the key, or 0 if the slot is empty.</summary>
    public uint Hash;
    public TKey? Key;
    public L1Entry? Entry;

    /// <summary>The entry's reads, minus the times that eviction has passed it. Lost updates are harmless.</summary>
    public byte Uses;

    /// <summary>The end of the verdict, as the sum of the node's and the entries' time. 0 without a verdict.</summary>
    public long Until;

    /// <summary>The group's change stamp for <see cref="Counter"/> before the full check.</summary>
    public long Stamp;
    public ushort Counter;
    public ReadLeaseHandle Lease;

    /// <inheritdoc cref="L1Entry.Shared"/>
    public object? Shared;

    /// <summary>Returns whether no writer has been active since a reading of <see cref="Sequence"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly bool IsUnchanged(int sequence)
    {
        Volatile.ReadBarrier();
        return Sequence == (sequence & ~1);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void CountUse()
    {
        if (Uses < MaxUses) Uses++;
    }

    /// <summary>Starts a write, unless another has been active since a reading of <see cref="Sequence"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryBeginWrite(int sequence) =>
        Interlocked.CompareExchange(ref Sequence, sequence | 1, sequence & ~1) == (sequence & ~1);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void EndWrite() => Volatile.Write(ref Sequence, Sequence + 1);

    /// <summary>Takes the key, the entry and the uses of another slot, without a verdict.</summary>
    public void Assign(in L1Slot<TKey> other)
    {
        var spinner = default(SpinWait);
        while (!TryBeginWrite(Volatile.Read(ref Sequence))) spinner.SpinOnce();
        Hash = other.Hash;
        Key = other.Key;
        Entry = other.Entry;
        Uses = other.Uses;
        Until = 0;
        Lease = default;
        Shared = null;
        EndWrite();
    }
}
