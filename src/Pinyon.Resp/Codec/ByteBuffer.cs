using System.Numerics;
using System.Runtime.CompilerServices;

namespace Pinyon.Resp.Codec;

/// <summary>
/// A contiguous queue of bytes in a pooled array. Bytes are appended at the end and consumed from the start. A large
/// array counts against a <see cref="MemoryBudget"/>. The class is not thread-safe.
/// </summary>
/// <param name="budget">The budget for large arrays, or null for no limit.</param>
/// <param name="maxOverdraftBytes">
/// The capacity up to which the buffer may overdraw the budget to twice its size, because replies cannot wait.
/// </param>
internal sealed class ByteBuffer(MemoryBudget? budget, int maxOverdraftBytes = 0)
{
    /// <summary>The largest capacity that is not counted. The connection limit bounds these buffers.</summary>
    public const int MaxUncountedBytes = 32 << 10;

    /// <summary>The largest capacity up to which arrays are pooled in a few fixed sizes.</summary>
    public const int MaxMediumBytes = 128 << 10;

    /// <summary>The smallest capacity of an array.</summary>
    public const int MinCapacity = 4 << 10;

    private const int MaxCapacity = 1 << 30;

    /// <summary>The capacity above which copying the contents is avoided, because it doubles their memory.</summary>
    private const int MaxCopiedBytes = 1 << 20;

    private byte[] _array = [];
    private int _capacity;
    private int _start;
    private int _end;
    private int _reservedBytes;
    private int _spareBytes;
    private bool _isShared;
    private bool _isLent;

    public int Length => _end - _start;

    public int Capacity => _capacity;

    /// <summary>Whether the buffer holds memory of the budget, or its spare.</summary>
    public bool IsCounted => _reservedBytes > 0 || _spareBytes > 0;

    /// <summary>The memory that the buffer has reserved in the budget, without the spare.</summary>
    public int ReservedBytes => _reservedBytes;

    /// <summary>An estimate of the final length, to which a large array grows at once instead of doubling.</summary>
    public int ExpectedLength { get; set; }

    public ReadOnlySpan<byte> Span => _array.AsSpan(_start, Length);

    public ReadOnlyMemory<byte> Memory => _array.AsMemory(_start, Length);

    /// <summary>The space after the contents. Call <see cref="Advance"/> after writing to it.</summary>
    public Span<byte> FreeSpan => _array.AsSpan(_end, _capacity - _end);

    /// <inheritdoc cref="FreeSpan"/>
    public Memory<byte> FreeMemory => _array.AsMemory(_end, _capacity - _end);

    /// <summary>Whether other code refers to the array, so that its bytes must not be moved or reused.</summary>
    private bool IsReferenced => _isShared || _isLent;

    public void Advance(int count) => _end += count;

    public void Consume(int count) => _start += count;

    /// <summary>Removes the bytes after the first <paramref name="length"/>.</summary>
    public void Truncate(int length)
    {
        _end = _start + Math.Min(length, Length);
        if (!IsReferenced) return;

        // Later appends would overwrite the bytes that other code refers to.
        Invariant.Assert(Length == 0, "A buffer whose bytes are referenced is truncated only as a whole.");
        Clear();
    }

    /// <summary>Makes <see cref="FreeSpan"/> at least <paramref name="bytes"/> long, if the budget allows.</summary>
    /// <param name="bytes">The required free space.</param>
    /// <param name="maxUsefulCapacity">A capacity beyond which doubling the array would be wasteful.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryEnsureFree(int bytes, int maxUsefulCapacity = MaxCapacity) =>
        _capacity - _end >= bytes || TryMakeRoom((long)Length + bytes, maxUsefulCapacity);

    /// <summary>Appends bytes, if the budget allows.</summary>
    public bool TryAppend(ReadOnlySpan<byte> bytes)
    {
        if (!TryEnsureFree(bytes.Length)) return false;
        bytes.CopyTo(FreeSpan);
        _end += bytes.Length;
        return true;
    }

    /// <summary>
    /// Returns <paramref name="bytes"/> in memory that never changes. They are copied, unless they are most of this
    /// buffer's array and that array is very large.
    /// </summary>
    public ReadOnlyMemory<byte> Share(ReadOnlySpan<byte> bytes)
    {
        bool isWorthSharing = _capacity > MaxCopiedBytes && bytes.Length > _capacity / 4 * 3;
        if (!isWorthSharing || !_array.AsSpan().Overlaps(bytes, out int start)) return Copy(bytes);

        _isShared = true;
        return _array.AsMemory(start, bytes.Length);
    }

    /// <summary>
    /// Returns <paramref name="bytes"/> in memory that does not change until <see cref="EndLoan"/>. They are copied
    /// only if they are not in this buffer.
    /// </summary>
    public ReadOnlyMemory<byte> Lend(ReadOnlySpan<byte> bytes)
    {
        if (!_array.AsSpan().Overlaps(bytes, out int start)) return Copy(bytes);

        _isLent = true;
        return _array.AsMemory(start, bytes.Length);
    }

    /// <summary>Lets the buffer reuse the memory that <see cref="Lend"/> has returned.</summary>
    public void EndLoan() => _isLent = false;

    /// <summary>Moves the contents to the end of another buffer with the same budget, if the budget allows.</summary>
    public bool TryMoveTo(ByteBuffer target)
    {
        if (target.Length > 0 || IsReferenced)
        {
            if (!target.TryAppend(Span)) return false;
            Clear();
            return true;
        }

        target.Clear();
        target._array = _array;
        target._capacity = _capacity;
        target._start = _start;
        target._end = _end;
        target._reservedBytes = _reservedBytes;
        target._spareBytes = _spareBytes;
        Forget();
        return true;
    }

    /// <summary>Releases the array if the buffer is empty, and shrinks a large array that is mostly unused.</summary>
    public void Trim()
    {
        if (Length == 0) Clear();
        else if (_capacity > MaxUncountedBytes && Length < _capacity / 4) TryResize(RoundUp(Length));
    }

    /// <summary>
    /// Replaces an array that the budget does not count with the smallest one for the contents, unless its capacity is
    /// at most <paramref name="maxKeptCapacity"/>. Releases the array if the buffer is empty.
    /// </summary>
    public void ShrinkIfUncounted(int maxKeptCapacity)
    {
        if (IsCounted) return;
        if (Length == 0) Clear();
        else if (_capacity > maxKeptCapacity && RoundUp(Length) < _capacity) TryResize(RoundUp(Length));
    }

    /// <summary>Discards the contents and releases the array. The buffer remains usable.</summary>
    public void Clear()
    {
        // A buffer has a reservation without an array if allocating its first array has failed.
        if (_capacity == 0 && !IsCounted) return;
        ReleaseArray();
        if (IsCounted) TryReserve(0);
        Forget();
    }

    private static int RoundUp(long bytes) =>
        (int)BitOperations.RoundUpToPowerOf2((uint)Math.Clamp(bytes, MinCapacity, MaxCapacity));

    private static byte[] Copy(ReadOnlySpan<byte> bytes)
    {
        byte[] copy = ByteArrays.Allocate(bytes.Length);
        bytes.CopyTo(copy);
        return copy;
    }

    private void ReleaseArray()
    {
        if (_capacity > 0 && !IsReferenced) ByteArrays.Return(_array);
        _isShared = false;
        _isLent = false;
    }

    private void Forget()
    {
        _array = [];
        _capacity = _start = _end = _reservedBytes = _spareBytes = 0;
    }

    private bool TryMakeRoom(long needed, int maxUsefulCapacity)
    {
        if (needed > MaxCapacity) return false;

        // Move the contents to the front only if that frees as many bytes as it copies, so that the cost stays linear,
        // or if the array is small.
        bool isWorthMoving = _start >= Length || _capacity <= MaxUncountedBytes;
        if (needed <= _capacity && isWorthMoving && !IsReferenced)
        {
            Span.CopyTo(_array);
            _end = Length;
            _start = 0;
            return true;
        }

        int doubled = RoundUp(Math.Max(needed, _capacity + 1L));
        int capacity = (int)Math.Max(needed, Math.Min(doubled, maxUsefulCapacity));
        if (capacity <= MaxMediumBytes) capacity = RoundUp(capacity);
        if (capacity > MaxCopiedBytes && needed <= ExpectedLength) capacity = ExpectedLength;
        if (TryResize(capacity)) return true;

        // Doubling may overshoot the spare although the contents fit it.
        int spareBytes = (int)(budget!.Spare?.MaxBytes ?? 0);
        return capacity > spareBytes && spareBytes > _capacity && needed <= spareBytes && TryResize(spareBytes);
    }

    private bool TryResize(int capacity)
    {
        if (!TryReserve(capacity)) return false;
        byte[] array = ByteArrays.Rent(capacity);
        Span.CopyTo(array);
        ReleaseArray();
        _array = array;
        _capacity = capacity;
        _end = Length;
        _start = 0;
        return true;
    }

    /// <summary>Changes this buffer's reservation to cover a new capacity, from the budget or else its spare.</summary>
    private bool TryReserve(int capacity)
    {
        if (budget is null) return true;
        int countedBytes = capacity > MaxUncountedBytes ? capacity : 0;
        int addedBytes = countedBytes - _reservedBytes;
        if (addedBytes < 0) budget.Release(-addedBytes);
        if (addedBytes > 0)
        {
            bool fits = capacity <= maxOverdraftBytes
                ? budget.TryReserveUpTo(addedBytes, 2 * budget.MaxBytes)
                : budget.TryReserveAlone(addedBytes, _reservedBytes) || budget.TryReserve(addedBytes);
            if (!fits) return TryUseSpare(budget, capacity);
        }

        _reservedBytes = countedBytes;
        if (_spareBytes > 0) budget.Spare!.Release(_spareBytes);
        _spareBytes = 0;
        return true;
    }

    private bool TryUseSpare(MemoryBudget shared, int capacity)
    {
        if (capacity <= _spareBytes) return true;
        if (shared.Spare?.TryReserveAlone(capacity - _spareBytes, _spareBytes) is not true) return false;
        _spareBytes = capacity;
        shared.Release(_reservedBytes);
        _reservedBytes = 0;
        return true;
    }
}
