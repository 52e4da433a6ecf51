using System.Buffers;
using Pinyon.FrontEnds;

namespace Pinyon.Entries;

/// <summary>Appends a string value to a buffer writer.</summary>
internal ref struct BufferWriterSink(IBufferWriter<byte> destination) : IValueSink
{
    private Span<byte> _reserved;

    public Span<byte> Reserve(int length) => _reserved = destination.GetSpan(length)[..length];

    public readonly void Commit(scoped ReadOnlySpan<byte> value)
    {
        if (value.Length < _reserved.Length) value.CopyTo(_reserved);
        destination.Advance(value.Length);
    }
}
