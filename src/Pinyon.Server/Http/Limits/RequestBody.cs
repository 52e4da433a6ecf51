using System.Buffers;
using Pinyon.Operations;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// An HTTP request body in a pooled buffer, or in the store. Disposing the body releases its part of the memory budget
/// for all request bodies, and leaves the buffer to the garbage collector unless <see cref="Recycle()"/> has been
/// called. A body in the store has the same reservation, so that it can move to a buffer without waiting.
/// </summary>
/// <remarks>
/// A pooled buffer has one owner, and returns to its pool only after a success. A write that has returned its result no
/// longer reads its key or value: the store and the peer connections have copied them, replicas and hints are read from
/// the store, and queues copy their keys. After a timeout, a cancellation or another failure, the buffer is assumed to
/// have readers, and is never used again. Loaded values and other members' replies are not pooled, because they pass to
/// callers who never say when they have finished.
/// </remarks>
/// <param name="reader">The reader, which has the budget.</param>
/// <param name="maxBytes">The size limit.</param>
internal sealed class RequestBody(RequestBodyReader reader, int maxBytes) : IDisposable
{
    private byte[] _buffer = [];
    private int _capacity;
    private int _length;
    private int _growthBytes;

    /// <summary>The reservation for the whole body, or null while the body grows without one.</summary>
    public BudgetReservation? Reservation { get; private set; }

    /// <summary>The size limit of this body, in bytes.</summary>
    public int MaxBytes => maxBytes;

    /// <summary>Returns store memory for a buffer of the given size, or null. Null if the body is no value.</summary>
    public Func<int, UncommittedValue?>? TryReserveValue { private get; set; }

    /// <summary>The body if it is in the store, and otherwise null.</summary>
    public UncommittedValue? Value { get; private set; }

    /// <summary>The number of bytes that have arrived.</summary>
    public int Length => _length;

    /// <summary>The body, or nothing if it is in <see cref="Value"/>.</summary>
    public Memory<byte> Bytes => Value is null ? _buffer.AsMemory(0, _length) : default;

    /// <summary>The writable memory for the next bytes. <see cref="Advance"/> records their arrival.</summary>
    public ReadOnlySequence<byte> Free => Value?.Entry.Unwritten ?? new(_buffer, _length, _capacity - _length);

    /// <summary>Whether the buffer must grow before more bytes can be appended.</summary>
    public bool IsFull => _length == _capacity;

    /// <summary>Copies as many of <paramref name="bytes"/> as fit into the buffer, and returns the others.</summary>
    public ReadOnlySequence<byte> Append(in ReadOnlySequence<byte> bytes)
    {
        ReadOnlySequence<byte> next = bytes.Slice(0, Math.Min(bytes.Length, _capacity - _length));
        if (Value is null) next.CopyTo(_buffer.AsSpan(_length));
        else Value.Entry.Append(next);
        _length += (int)next.Length;
        return bytes.Slice(next.End);
    }

    public void Advance(int count)
    {
        Value?.Entry.Advance(count);
        _length += count;
    }

    /// <summary>Moves the body from the store to a buffer.</summary>
    public void LeaveStore()
    {
        if (Value is not null) _buffer = Value.MoveTo(reader.Rent(_capacity));
        Value = null;
    }

    /// <summary>
    /// Enlarges the buffer to <paramref name="size"/> bytes, for which it reserves <paramref name="countedBytes"/>.
    /// Returns false if that would exceed the memory budget for growing bodies, and the whole body has not been
    /// reserved.
    /// </summary>
    public bool TryGrow(int size, int countedBytes)
    {
        if (Reservation is null && countedBytes > _growthBytes)
        {
            if (!reader.TryReserve(countedBytes - _growthBytes, _growthBytes)) return false;
            _growthBytes = countedBytes;
        }

        Resize(size);
        return true;
    }

    /// <summary>
    /// Takes ownership of a reservation for the whole body, and enlarges the buffer to <paramref name="size"/> bytes.
    /// </summary>
    public void GrowWithin(BudgetReservation wholeBody, int size)
    {
        // Too few bytes have arrived to evict entries for the body.
        TryReserveValue = null;
        Reservation = wholeBody;
        Resize(size);
        ReleaseGrowthBytes();
    }

    /// <summary>
    /// Returns the buffer to its pool, and keeps the reservation. Call this only if no write has been given any of the
    /// bytes, or if each such write has returned its result.
    /// </summary>
    public void Recycle() => Return(TakeBuffer());

    /// <summary>Returns the buffer to its pool, unless a write that was given its bytes has failed.</summary>
    public void Recycle(IReadOnlyList<BatchSetResult> results)
    {
        if (results.All(static result => result.Error is null)) Recycle();
    }

    /// <summary>Hands the bytes over to a caller that needs them only briefly, and keeps the reservation.</summary>
    public ReadOnlyMemory<byte> TakeBytes()
    {
        ReadOnlyMemory<byte> bytes = Bytes;
        TakeBuffer();
        return bytes;
    }

    public void Dispose()
    {
        TakeBuffer();
        Value?.Dispose();
        ReleaseGrowthBytes();
        Reservation?.Dispose();
    }

    private static void Return(byte[] buffer)
    {
        if (buffer.Length > 0) ByteArrays.Return(buffer);
    }

    private byte[] TakeBuffer()
    {
        byte[] buffer = _buffer;
        _buffer = [];
        _capacity = 0;
        _length = 0;
        return buffer;
    }

    private void Resize(int size)
    {
        _capacity = size;
        if (size <= _buffer.Length) return;

        byte[] smaller = _buffer;
        Value = TryReserveValue?.Invoke(size);
        _buffer = Value is null ? reader.Rent(size) : [];
        if (Value is null) smaller.AsSpan(0, _length).CopyTo(_buffer);
        else Value.Entry.Append(smaller.AsSpan(0, _length));
        Return(smaller);
    }

    private void ReleaseGrowthBytes()
    {
        reader.Release(_growthBytes);
        _growthBytes = 0;
    }
}
