namespace Pinyon.Peering.Connections.Sockets;

/// <summary>Reads a peer connection on an <see cref="IoThread"/>, which it shares with other connections.</summary>
/// <param name="stream">The connection's plaintext stream, whose TLS handshake, if any, has finished.</param>
/// <param name="socket">The socket below that stream, or null for a stream of an <see cref="IPeerTunnel"/>.</param>
internal sealed class ConnectionReader(Stream stream, PeerSocketStream? socket)
{
    /// <summary>Whether the connection runs through an <see cref="IPeerTunnel"/>.</summary>
    public bool IsTunneled => socket is null;

    /// <summary>The connection's plaintext stream, for writing and closing.</summary>
    public Stream Stream => stream;

    /// <summary>Assigns the connection to a thread, and starts its driver there.</summary>
    /// <param name="thread">The thread.</param>
    /// <param name="drive">Calls <see cref="ReadAllAsync"/>. Its task must not fail.</param>
    public void Start(IoThread thread, Func<Task> drive)
    {
        socket?.Attach(thread);
        thread.Post(_ => _ = drive(), state: null);
    }

    /// <summary>Reads until <paramref name="receive"/> returns false, or the stream throws.</summary>
    /// <param name="getBuffer">Returns the memory for the next read.</param>
    /// <param name="receive">Gets the number of bytes read, which is zero if the other side has closed.</param>
    public async Task ReadAllAsync(Func<Memory<byte>> getBuffer, Func<int, ValueTask<bool>> receive)
    {
        while (true)
        {
            ValueTask<int> read = stream.ReadAsync(getBuffer());

            // A connection that always has data must let the others have their turns.
            if (read.IsCompleted) await Task.Yield();
            if (!await receive(await read)) return;
        }
    }
}
