using System.Buffers;

namespace Pinyon.Stress.Tests;

/// <summary>A caller's buffer writer, which throws when it is asked for more than a number of bytes.</summary>
internal sealed class LimitedWriter(string key, int maxBytes) : IBufferWriter<byte>
{
    private readonly ArrayBufferWriter<byte> _buffer = new();

    public ReadOnlyMemory<byte> Written => _buffer.WrittenMemory;

    public void Advance(int count) => _buffer.Advance(count);

    public Memory<byte> GetMemory(int sizeHint = 0) =>
        _buffer.WrittenCount + sizeHint >= maxBytes ? throw new InjectedException(key) : _buffer.GetMemory(sizeHint);

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;
}
