using Pinyon.Values;

namespace Pinyon.Tests.Operations;

/// <summary>A value that arrives in chunks, as if from another member.</summary>
internal sealed class ChunkedValueStream(byte[] value, int chunkSize) : ValueStream(value.Length)
{
    public int BreaksAt { get; init; } = int.MaxValue;

    public TaskCompletionSource? Next { get; init; }

    protected override async ValueTask<int> ReadNextAsync(
        Memory<byte> destination, CancellationToken cancellationToken)
    {
        if (Next is not null) await Next.Task.WaitAsync(cancellationToken);
        if (Position >= BreaksAt) throw new IOException("The sender has left.");
        int count = Math.Min(chunkSize, destination.Length);
        value.AsMemory((int)Position, count).CopyTo(destination);
        return count;
    }
}
