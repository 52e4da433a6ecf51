namespace Pinyon.Primitives;

/// <summary>
/// The memory of one value on its way to a client: a pooled array, and a reservation that lasts until the response has
/// been sent. Not thread-safe.
/// </summary>
/// <param name="budget">The memory for values above <see cref="MemoryBudget.MaxUncountedBytes"/>, or null.</param>
internal sealed class ValueBuffer(MemoryBudget? budget = null) : IDisposable
{
    /// <summary>The length of the longest value that is copied whole, instead of being streamed.</summary>
    public const int MaxValueLength = 256 << 10;

    private byte[]? _array;
    private int _reservedBytes;

    /// <summary>Enlarges the reservation to <paramref name="bytes"/>. Returns false if there is no room.</summary>
    public bool TryReserve(int bytes)
    {
        if (bytes <= Math.Max(_reservedBytes, MemoryBudget.MaxUncountedBytes)) return true;
        if (budget?.TryReserve(bytes - _reservedBytes) is not true) return false;
        _reservedBytes = bytes;
        return true;
    }

    /// <summary>Returns an array of at least <paramref name="length"/> bytes, in place of the previous one.</summary>
    public byte[] Rent(int length)
    {
        if (_array?.Length >= length) return _array;
        ReturnArray();
        return _array = ByteArrays.Rent(ByteArrays.RoundUp(length));
    }

    /// <summary>Returns the array to its pool once the value has been copied on, and keeps the reservation.</summary>
    public void ReturnArray()
    {
        if (_array is not null) ByteArrays.Return(_array);
        _array = null;
    }

    public void Dispose()
    {
        ReturnArray();
        if (_reservedBytes > 0) budget!.Release(_reservedBytes);
        _reservedBytes = 0;
    }
}
