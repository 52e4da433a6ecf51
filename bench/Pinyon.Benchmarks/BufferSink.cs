using Pinyon.Store;

namespace Pinyon.Benchmarks;

/// <summary>Receives a value from the store in a buffer that the caller has made large enough.</summary>
internal readonly ref struct BufferSink(Span<byte> buffer) : IEntrySink
{
    private readonly Span<byte> _buffer = buffer;

    public Span<byte> Reserve(scoped in EntryInfo info) => _buffer;

    public void Commit(scoped in EntryInfo info)
    {
        // The store has already copied the value into the buffer.
    }
}
