using System.Runtime.InteropServices;
using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;

namespace Pinyon.HitRates.Caches;

/// <summary>
/// Entry headers in native memory, without keys or values, so that a policy can run without a store. Entries are
/// numbered from 1.
/// </summary>
internal sealed unsafe class FakeEntries : IEntryPropertySource, IDisposable
{
    private const int Units = EntryLayout.SectionsOffset >> EntryLayout.UnitBits;

    private readonly byte* _origin;
    private readonly int[] _charges;
    private readonly ulong[] _hashes;

    public FakeEntries(int count)
    {
        _origin = (byte*)NativeMemory.AllocZeroed((nuint)(count + 1) * EntryLayout.SectionsOffset);
        _charges = new int[count + 1];
        _hashes = new ulong[count + 1];
    }

    public PolicyEntryAccessor Entries => new(_origin, this);

    /// <summary>Converts an entry number to the reference that policies use.</summary>
    public static uint Reference(int number) => (uint)number * Units;

    /// <summary>Converts a policy's entry reference to the entry number.</summary>
    public static int Number(uint entry) => (int)(entry / Units);

    /// <summary>Initializes an entry with garbage links and cleared policy bits, and returns its reference.</summary>
    public uint Write(int number, ulong hash, int charge)
    {
        uint entry = Reference(number);
        new Span<byte>(At(entry), EntryLayout.SectionsOffset).Fill(0xEE);
        Entries.SetBits(entry, 0);
        _charges[number] = charge;
        _hashes[number] = hash;
        return entry;
    }

    /// <summary>Changes the charge of an entry.</summary>
    public void Recharge(int number, int charge) => _charges[number] = charge;

    /// <summary>
    /// Copies an entry to another number, and overwrites the original with garbage to expose stale references.
    /// </summary>
    public void Copy(int from, int to)
    {
        const int HeaderBytes = EntryLayout.SectionsOffset;
        Buffer.MemoryCopy(At(Reference(from)), At(Reference(to)), HeaderBytes, HeaderBytes);
        _charges[to] = _charges[from];
        _hashes[to] = _hashes[from];
        new Span<byte>(At(Reference(from)), EntryLayout.SectionsOffset).Fill(0xEE);
    }

    public int GetCharge(uint entry) => _charges[Number(entry)];

    public ulong ComputeHash(uint entry) => _hashes[Number(entry)];

    public long GetExpirationTime(uint entry) => long.MaxValue;

    public ReadOnlySpan<byte> GetKeyStart(uint entry) => [];

    public void Dispose() => NativeMemory.Free(_origin);

    private byte* At(uint entry) => _origin + ((nuint)entry << EntryLayout.UnitBits);
}
