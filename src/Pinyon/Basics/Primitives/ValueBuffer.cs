namespace Pinyon.Primitives;

/// <summary>The pooled array of one value on its way to a client. Not thread-safe.</summary>
internal sealed class ValueBuffer : IDisposable
{
    private byte[]? _array;

    /// <summary>Returns an array of at least <paramref name="length"/> bytes, in place of the previous one.</summary>
    public byte[] Rent(int length)
    {
        if (_array?.Length >= length) return _array;
        ReturnArray();
        return _array = ByteArrays.Rent(ByteArrays.RoundUp(length));
    }

    /// <summary>Returns the array to its pool once the value has been copied on.</summary>
    public void ReturnArray()
    {
        if (_array is not null) ByteArrays.Return(_array);
        _array = null;
    }

    public void Dispose() => ReturnArray();
}
