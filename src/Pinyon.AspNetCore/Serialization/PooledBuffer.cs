using System.Buffers;

namespace Pinyon.AspNetCore.Serialization;

/// <summary>A growable buffer in an array rented from <see cref="ByteArrays"/>.</summary>
/// <remarks>
/// Dispose the buffer only when nothing can read its bytes any more. A buffer that is never disposed is collected.
/// </remarks>
internal sealed class PooledBuffer : IBufferWriter<byte>, IDisposable
{
    private const int MinCapacity = 512;

    private byte[]? _array = ByteArrays.Rent(MinCapacity);

    public int WrittenCount { get; private set; }

    public ReadOnlyMemory<byte> WrittenMemory => Rented.AsMemory(0, WrittenCount);

    public ReadOnlySpan<byte> WrittenSpan => Rented.AsSpan(0, WrittenCount);

    private byte[] Rented => _array ?? throw new ObjectDisposedException(nameof(PooledBuffer));

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, Rented.Length - WrittenCount);
        WrittenCount += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => Reserve(sizeHint).AsMemory(WrittenCount);

    public Span<byte> GetSpan(int sizeHint = 0) => Reserve(sizeHint).AsSpan(WrittenCount);

    public void Dispose()
    {
        if (_array is not null) ByteArrays.Return(_array);
        _array = null;
    }

    private byte[] Reserve(int sizeHint)
    {
        byte[] current = Rented;
        int needed = checked(WrittenCount + Math.Max(sizeHint, 1));
        if (needed <= current.Length) return current;

        _array = ByteArrays.Rent(Math.Max(needed, (int)Math.Min(2L * current.Length, Array.MaxLength)));
        current.AsSpan(0, WrittenCount).CopyTo(_array);
        ByteArrays.Return(current);
        return _array;
    }
}
