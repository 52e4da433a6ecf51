namespace Pinyon.Server.Http.Limits;

/// <summary>
/// An HTTP request body that is buffered in memory. Disposing it returns its bytes to the memory budget for all request
/// bodies.
/// </summary>
internal sealed class RequestBody(RequestBodyReader reader) : IDisposable
{
    private byte[] _buffer = [];
    private int _length;

    public Memory<byte> Bytes => _buffer.AsMemory(0, _length);

    /// <summary>The unused part of the buffer, into which the next received bytes are copied.</summary>
    public Memory<byte> FreeSpace => _buffer.AsMemory(_length);

    public void Advance(int count) => _length += count;

    /// <summary>
    /// Enlarges the buffer to <paramref name="size"/> bytes. Returns false if that would exceed the memory budget for
    /// all request bodies.
    /// </summary>
    public bool TryGrow(int size)
    {
        if (!reader.TryReserve(size - _buffer.Length, _buffer.Length))
        {
            return false;
        }

        int oldSize = _buffer.Length;
        Array.Resize(ref _buffer, size);
        reader.OnBufferDiscarded(oldSize);
        return true;
    }

    public void Dispose()
    {
        int size = _buffer.Length;
        _buffer = [];
        _length = 0;
        reader.Release(size);
        reader.OnBufferDiscarded(size);
    }
}
