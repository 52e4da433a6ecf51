using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.Store.Shards;

/// <summary>
/// A sequence lock (seqlock), which lets lock-free readers detect whether a writer modified the shard during their
/// read.
/// </summary>
[StructLayout(LayoutKind.Explicit, Size = 256)]
internal sealed class SequenceLock
{
    // The counter s is even while no write is in progress. A writer holds the shard's lock, makes the counter odd,
    // modifies the shard, and makes the counter even again:
    //
    //     writer   s = 7 │ barrier │ modify … modify │ s = 8 (release)
    //     reader                    r = s (acquire) │ read … read │ barrier │ r == s and even?  → the reads are valid
    //
    // Four reorderings would break the protocol, and each is prevented:
    //
    //   a modification is visible before the odd value   write barrier: later stores stay after the increment
    //   the even value is visible before a modification  release: earlier stores stay before the increment
    //   the reader loads data before it loads r          acquire: later loads stay after the load of r
    //   the reader loads data after the comparison       read barrier: earlier loads complete before later ones
    //
    // If any of the reader's loads saw a modification, the reader's second load of s comes after that load, so it sees
    // at least the odd value that preceded the modification. Since r was loaded earlier, either r ≠ s or r is odd. On
    // x64, none of the four fences needs an instruction, because loads are ordered with loads and stores with stores;
    // they only constrain the compiler. On arm64 they are dmb ishst/ish, stlr, ldar and dmb ishld. The data that a
    // reader loads may be torn or stale, so the reader acts on it only after the comparison, and bounds-checks every
    // reference that it follows. Source: Boehm, "Can seqlocks get along with programming language memory models?",
    // 2012.
    //
    // The 32-bit counter wraps after 2^31 writes. To be misled, a reader would have to be suspended for minutes during
    // one read and resume at exactly the same value. The counter has its own cache line to avoid false sharing.
    [FieldOffset(128)]
    private uint _value;

    /// <summary>
    /// Starts an optimistic read and returns the current sequence number. An odd number means that a write is in
    /// progress and the reader must retry.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public uint BeginRead() => Volatile.Read(ref _value);

    /// <summary>
    /// Returns true if the sequence number still equals <paramref name="startSequence"/>, which means that no write has
    /// started or finished since <see cref="BeginRead"/> returned that number.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsUnchanged(uint startSequence)
    {
        Volatile.ReadBarrier();
        return _value == startSequence;
    }

    /// <summary>
    /// Marks the start of a write by making the sequence number odd. The caller must hold the shard's lock, and calls
    /// must not be nested. Allocate managed memory first, and pass any exception of the write to
    /// <see cref="StopProcess"/>.
    /// </summary>
    public void BeginWrite()
    {
        Invariant.Assert(uint.IsEvenInteger(_value), "A shard has one write at a time, and none after it has closed.");
        _value++;
        Volatile.WriteBarrier();
    }

    /// <summary>Marks the end of a write by making the sequence number even again.</summary>
    public void EndWrite() => Volatile.Write(ref _value, _value + 1);

    /// <summary>Ends the process after an exception within a write, which has left the shard half changed.</summary>
    [DoesNotReturn]
    public static void StopProcess(Exception error) => Environment.FailFast(
        "Please report this bug in Pinyon. A write to the store has failed halfway. The process stops, because the "
            + "cache could otherwise return damaged values.",
        error);
}
