namespace Pinyon.TestKit.Network;

/// <summary>One end of an in-memory connection. Written bytes arrive at the other end after a latency.</summary>
/// <param name="arriving">The channel from the other end.</param>
/// <param name="leaving">The channel to the other end.</param>
internal sealed class InMemoryConnection(SimulatedChannel arriving, SimulatedChannel leaving) : Stream
{
    private ReadOnlyMemory<byte> _here;

    /// <summary>Whether the network holds back the bytes that are written at this end.</summary>
    public bool IsCut
    {
        get => !leaving.IsOpen;
        set => leaving.IsOpen = !value;
    }

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Creates both ends of a connection.</summary>
    public static (InMemoryConnection One, InMemoryConnection Other) Make(
        TimeProvider time, TimeSpan latency, double bytesPerSecond = double.PositiveInfinity)
    {
        var there = new SimulatedChannel(time, () => latency) { BytesPerSecond = bytesPerSecond };
        var back = new SimulatedChannel(time, () => latency) { BytesPerSecond = bytesPerSecond };
        return (new InMemoryConnection(back, there), new InMemoryConnection(there, back));
    }

    /// <summary>Waits for bytes. Returns 0 if either end closed the connection.</summary>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (_here.IsEmpty)
        {
            if (!await arriving.WaitAsync(cancellationToken) || !arriving.TryTake(out byte[]? next)) return 0;
            _here = next;
        }

        int count = Math.Min(buffer.Length, _here.Length);
        _here[..count].CopyTo(buffer);
        _here = _here[count..];
        return count;
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        leaving.Send(buffer.ToArray());
        return ValueTask.CompletedTask;
    }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        leaving.End();
        arriving.Break();
        base.Dispose(disposing);
    }
}
