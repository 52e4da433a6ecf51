using System.Buffers;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// An HTTP request body that is buffered in memory. Disposing it returns its bytes to the memory budget for all request
/// bodies.
/// </summary>
/// <param name="reader">The reader, which has the budget.</param>
/// <param name="maxBytes">The size limit.</param>
/// <param name="copies">How often each byte counts against the budget.</param>
internal sealed class RequestBody(RequestBodyReader reader, int maxBytes, int copies) : IDisposable
{
    private byte[] _buffer = [];
    private int _length;
    private int _growthBytes;

    /// <summary>The reservation for the whole body, or null while the body grows without one.</summary>
    public BudgetReservation? Reservation { get; private set; }

    /// <summary>The size limit of this body, in bytes.</summary>
    public int MaxBytes => maxBytes;

    /// <summary>How often each byte counts against the budget.</summary>
    public int Copies => copies;

    public Memory<byte> Bytes => _buffer.AsMemory(0, _length);

    /// <summary>Whether the buffer must grow before more bytes can be appended.</summary>
    public bool IsFull => _length == _buffer.Length;

    /// <summary>Copies as many of <paramref name="bytes"/> as fit into the buffer, and returns the others.</summary>
    public ReadOnlySequence<byte> Append(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> next = bytes.Slice(0, Math.Min(bytes.Length, _buffer.Length - _length));
        next.CopyTo(_buffer.AsSpan(_length));
        _length += (int)next.Length;
        return bytes.Slice(next.End);
    }

    /// <summary>
    /// Enlarges the buffer to <paramref name="size"/> bytes. Returns false if that would exceed the memory budget for
    /// growing bodies, and the whole body has not been reserved.
    /// </summary>
    public bool TryGrow(int size)
    {
        if (Reservation is null)
        {
            if (!reader.TryReserve((copies * size) - _growthBytes, _growthBytes)) return false;
            _growthBytes = copies * size;
        }

        Resize(size);
        return true;
    }

    /// <summary>
    /// Takes ownership of a reservation for the whole body, and enlarges the buffer to <paramref name="size"/> bytes.
    /// </summary>
    public void GrowWithin(BudgetReservation wholeBody, int size)
    {
        Reservation = wholeBody;
        Resize(size);
        ReleaseGrowthBytes();
    }

    /// <summary>Frees the buffer but keeps the reservation, for a caller that has copied the bytes.</summary>
    public void DiscardBytes()
    {
        int size = _buffer.Length;
        _buffer = [];
        _length = 0;
        reader.OnBufferDiscarded(size);
    }

    /// <summary>Hands the bytes over to a caller that needs them only briefly, and keeps the reservation.</summary>
    public ReadOnlyMemory<byte> TakeBytes()
    {
        ReadOnlyMemory<byte> bytes = Bytes;
        DiscardBytes();
        return bytes;
    }

    public void Dispose()
    {
        DiscardBytes();
        ReleaseGrowthBytes();
        Reservation?.Dispose();
    }

    private void Resize(int size)
    {
        int oldSize = _buffer.Length;
        byte[] buffer = ByteArrays.Allocate(size);
        Bytes.CopyTo(buffer);
        _buffer = buffer;
        reader.OnBufferDiscarded(oldSize);
    }

    private void ReleaseGrowthBytes()
    {
        reader.Release(_growthBytes);
        _growthBytes = 0;
    }
}
