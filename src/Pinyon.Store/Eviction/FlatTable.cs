using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Store.Eviction;

/// <summary>
/// A compact open-addressing hash table from non-zero 32-bit keys to unmanaged values, stored in two arrays.
/// </summary>
/// <remarks>
/// The table uses linear probing with backward-shift deletion, so it needs no deletion markers. It grows by a quarter
/// when it is 7/8 full, and shrinks only in <see cref="TrimExcess"/>. A key's home index is its hash scaled to the
/// capacity, so the capacity need not be a power of two.
/// </remarks>
internal sealed class FlatTable<TValue>
    where TValue : unmanaged
{
    private const int MinCapacity = 16;
    private const int MaxCapacity = 1 << 30;
    private const uint HashMultiplier = 0x9E3779B1;

    private readonly int _initialCapacity;
    private uint[] _keys;
    private TValue[] _values;
    private int _growThreshold;
    private int _count;

    /// <summary>Whether the table was refused memory. Each attempt then costs a full garbage collection.</summary>
    private bool _lacksMemory;

    /// <summary>Creates a table that can hold <paramref name="expectedCount"/> items without growing.</summary>
    public FlatTable(long expectedCount)
    {
        Allocate(expectedCount + expectedCount / 7 + 1);
        _initialCapacity = _keys.Length;
    }

    public long Bytes
    {
        get
        {
            unsafe
            {
                return (long)_keys.Length * (sizeof(uint) + sizeof(TValue));
            }
        }
    }

    /// <summary>The number of positions in the table, including empty ones.</summary>
    public int Capacity => _keys.Length;

    public bool TryGet(uint key, out TValue value)
    {
        int index = Find(key);
        value = _values[index];
        return _keys[index] != 0;
    }

    /// <summary>Gets the key and value at a position in the table. Returns false if the position is empty.</summary>
    public bool TryGetAt(int index, out uint key, out TValue value)
    {
        key = _keys[index];
        value = _values[index];
        return key != 0;
    }

    /// <summary>Sets a key's value. A new key is ignored if the table is full and has no memory to grow.</summary>
    public void Set(uint key, TValue value)
    {
        int index = Find(key);
        if (_keys[index] == 0)
        {
            if (_count >= _growThreshold)
            {
                if (_lacksMemory || !TryRehash(_keys.Length + _keys.Length / 4L)) return;
                index = Find(key);
            }

            _keys[index] = key;
            _count++;
        }

        _values[index] = value;
    }

    public bool Remove(uint key, out TValue value)
    {
        int hole = Find(key);
        value = _values[hole];
        if (_keys[hole] == 0) return false;
        for (int next = NextIndex(hole); _keys[next] != 0; next = NextIndex(next))
        {
            // Do not shift this key back into the freed position (the hole) if the key's home index is after the hole.
            // A lookup probes forward from the home index, so it would no longer find the key.
            if (ProbeDistance(GetHomeIndex(_keys[next]), next) < ProbeDistance(hole, next)) continue;
            _keys[hole] = _keys[next];
            _values[hole] = _values[next];
            hole = next;
        }

        _keys[hole] = 0;
        _count--;
        return true;
    }

    /// <summary>Shrinks the table if half of it would suffice, but not below its initial capacity.</summary>
    /// <remarks>A table that was refused memory may try to grow again afterwards.</remarks>
    public void TrimExcess()
    {
        _lacksMemory = false;
        long size = Math.Max(_count + _count / 4L, _initialCapacity);
        if (size <= _keys.Length / 2) TryRehash(size);
    }

    private int GetHomeIndex(uint key) => (int)((ulong)(key * HashMultiplier) * (uint)_keys.Length >> 32);

    private int NextIndex(int index) => index + 1 == _keys.Length ? 0 : index + 1;

    private int ProbeDistance(int from, int to) => to >= from ? to - from : to - from + _keys.Length;

    private int Find(uint key)
    {
        int index = GetHomeIndex(key);
        while (_keys[index] != 0 && _keys[index] != key) index = NextIndex(index);
        return index;
    }

    // An eviction policy resizes its tables in the middle of a write, which an exception would leave half done.
    private bool TryRehash(long size)
    {
        uint[] keys = _keys;
        TValue[] values = _values;
        try
        {
            Allocate(size);
        }
        catch (OutOfMemoryException)
        {
            _lacksMemory = true;
            return false;
        }

        for (int i = 0; i < keys.Length; i++)
        {
            if (keys[i] == 0) continue;
            int index = Find(keys[i]);
            _keys[index] = keys[i];
            _values[index] = values[i];
        }

        return true;
    }

    [MemberNotNull(nameof(_keys), nameof(_values))]
    private void Allocate(long size)
    {
        size = Math.Clamp(size, MinCapacity, MaxCapacity);
        uint[] keys = new uint[size];
        _values = new TValue[size];
        _keys = keys;
        _growThreshold = (int)(size * 7 / 8);
    }
}
