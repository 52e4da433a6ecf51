using System.Runtime.InteropServices;
using Pinyon.Entries;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Procedures;

/// <summary>The distinct keys of a procedure. A reused set allocates no memory for a few short keys.</summary>
internal sealed class DeclaredKeySet
{
    /// <summary>The number of keys up to which a linear search is faster than a hash table.</summary>
    private const int MaxUnindexedKeys = 32;

    /// <summary>The number of keys up to which comparing their bytes is faster than hashing the wanted key.</summary>
    private const int MaxUnhashedKeys = 4;

    private const int MaxRetainedKeys = 256;
    private const int ChunkLength = 8 << 10;

    /// <summary>The position of each key in <see cref="_keys"/>, by hash. Empty while there are few keys.</summary>
    private Dictionary<ulong, int> _positions = [];
    private DeclaredKey[] _keys = new DeclaredKey[MaxUnindexedKeys];
    private int _count;

    /// <summary>The position after the key that <see cref="Get"/> has returned last, wrapping around.</summary>
    private int _nextPosition;

    /// <summary>The array into which <see cref="Copy"/> copies the next key.</summary>
    private byte[] _chunk = [];
    private int _usedBytes;

    public Span<DeclaredKey> All => _keys.AsSpan(0, _count);

    /// <summary>The stripes of the keys in the <see cref="KeyLockTable"/>.</summary>
    public ulong StripeMask { get; private set; }

    /// <summary>Returns a key whose bytes are a copy that is valid until <see cref="Clear"/>.</summary>
    public CacheKey Copy(EntryKey key, SlotMapping mapping)
    {
        ReadOnlySpan<byte> bytes = key.Bytes;
        if (bytes.Length > _chunk.Length - _usedBytes)
        {
            _chunk = new byte[Math.Max(bytes.Length, ChunkLength)];
            _usedBytes = 0;
        }

        Memory<byte> copy = _chunk.AsMemory(_usedBytes, bytes.Length);
        bytes.CopyTo(_chunk.AsSpan(_usedBytes));
        _usedBytes += bytes.Length;
        return new CacheKey(copy, key.Hash, mapping.GetSlot(bytes), mapping.Source);
    }

    /// <summary>Adds a key unless the set already contains it.</summary>
    public void Add(in CacheKey key)
    {
        ulong stripe = KeyLockTable.MaskOf(key);
        if ((StripeMask & stripe) != 0 && IndexOf(key.Bytes.Span, key.Hash) >= 0) return;
        StripeMask |= stripe;
        if (_count == _keys.Length) Array.Resize(ref _keys, 2 * _count);
        _keys[_count++] = new DeclaredKey(key);
        if (_count <= MaxUnindexedKeys) return;

        int firstUnindexed = _positions.Count == 0 ? 0 : _count - 1;
        for (int i = firstUnindexed; i < _count; i++) _positions[_keys[i].Key.Hash] = i;
    }

    public bool Contains(ReadOnlySpan<byte> key) => IndexOf(key) >= 0;

    /// <exception cref="InvalidOperationException">The set does not contain the key.</exception>
    public ref DeclaredKey Get(scoped ReadOnlySpan<byte> key)
    {
        // Most commands use their keys in the order of their declaration.
        bool isNext = _nextPosition < _count && key.SequenceEqual(_keys[_nextPosition].Key.Bytes.Span);
        int index = isNext ? _nextPosition : IndexOf(key);
        if (index < 0) throw new InvalidOperationException("The procedure uses a key that it has not declared.");
        _nextPosition = index + 1 < _count ? index + 1 : 0;
        return ref _keys[index];
    }

    public void Clear()
    {
        if (_count > MaxRetainedKeys)
        {
            _keys = new DeclaredKey[MaxUnindexedKeys];
            _positions = [];
        }
        else
        {
            foreach (ref DeclaredKey key in All) key = default;
            if (_count > MaxUnindexedKeys) _positions.Clear();
        }

        StripeMask = 0;
        _count = 0;
        _nextPosition = 0;
        _usedBytes = 0;
    }

    private int IndexOf(ReadOnlySpan<byte> key, ulong? hash = null)
    {
        if (_count > MaxUnhashedKeys) hash ??= new EntryKey(key).Hash;
        if (_count > MaxUnindexedKeys)
        {
            if (!_positions.TryGetValue(hash!.Value, out int position)) return -1;
            if (key.SequenceEqual(_keys[position].Key.Bytes.Span)) return position;
        }

        // There are few keys, or two keys have the same hash.
        for (int i = 0; i < _count; i++)
        {
            ref readonly CacheKey each = ref _keys[i].Key;
            if ((hash is null || each.Hash == hash) && key.SequenceEqual(each.Bytes.Span)) return i;
        }

        return -1;
    }
}

/// <summary>One key of a procedure, and the procedure's last write to that key.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct DeclaredKey(CacheKey key)
{
    public readonly CacheKey Key = key;

    /// <summary>The version of the last write, or 0 if the procedure has not written the key.</summary>
    public ulong Version { get; set; }

    /// <summary>The time at which the key was locked, if that is later than the procedure's time.</summary>
    public long? LockTime { get; set; }

    /// <summary>Whether the last write removed the key.</summary>
    public bool IsRemoved { get; set; }

    /// <summary>Whether a write has done more than remove a key that was already missing.</summary>
    public bool HasChanged { get; set; }

    /// <summary>
    /// The version that the procedure has last read, or 0, and the length of its prefix. A range of that version can
    /// be copied without looking up the prefix again.
    /// </summary>
    public (ulong Version, int PrefixLength) Located { get; set; }
}
