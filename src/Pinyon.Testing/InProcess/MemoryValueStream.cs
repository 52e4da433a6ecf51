namespace Pinyon.Testing.InProcess;

/// <summary>Exposes a large value as a stream, which is how a real connection passes it to the receiver.</summary>
internal sealed class MemoryValueStream(ReadOnlyMemory<byte> value) : ValueStream(value.Length)
{
    protected override ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        value.Slice((int)Position, destination.Length).CopyTo(destination);
        return new(destination.Length);
    }
}
