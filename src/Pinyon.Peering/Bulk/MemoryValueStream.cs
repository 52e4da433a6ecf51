namespace Pinyon.Peering.Bulk;

/// <summary>
/// Exposes a large value in the caller's memory as a stream, so that it can be sent in chunks without first copying all
/// of it.
/// </summary>
internal sealed class MemoryValueStream(ReadOnlyMemory<byte> value) : ValueStream(value.Length)
{
    protected override ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        value.Slice((int)Position, destination.Length).CopyTo(destination);
        return new(destination.Length);
    }
}
