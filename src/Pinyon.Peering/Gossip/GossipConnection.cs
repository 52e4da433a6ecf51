using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Connections;

namespace Pinyon.Peering.Gossip;

/// <summary>
/// A connection that carries only gossip. It opens for its first message, and closes itself after a failure or after
/// a few seconds. This class is thread-safe.
/// </summary>
internal sealed class GossipConnection : IDisposable
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(5);

    private readonly GossipPeer _recipient;
    private readonly PeeringOptions _options;
    private readonly Deadline _deadline;
    private readonly SemaphoreSlim _sendLock = new(1);
    private readonly FrameReader _reader = new();

    // Cancelling the source releases its timer. It is not disposed, because a message may still read its token.
    private readonly CancellationTokenSource _closing;
    private Stream? _stream;

    /// <summary>Creates a connection that is not open yet, and that <paramref name="stopping"/> closes early.</summary>
    public GossipConnection(GossipPeer recipient, PeeringOptions options, CancellationToken stopping)
    {
        _recipient = recipient;
        _options = options;
        _deadline = Deadline.After(Lifetime, options.TimeProvider);
        _closing = new CancellationTokenSource(Lifetime, options.TimeProvider);
        CancellationTokenRegistration registration = stopping.Register(Dispose);
        _closing.Token.Register(() => registration.Unregister());
    }

    public bool HasConnected => _stream is not null;

    public bool StaysOpenFor(TimeSpan time) => !_closing.IsCancellationRequested && _deadline.Remaining > time;

    /// <summary>Sends a message, and completes when the recipient has read it.</summary>
    /// <param name="message">The encoded gossip message.</param>
    /// <param name="cancellationToken">Closes an open connection. A slow handshake continues regardless.</param>
    public async Task SendAsync(ReadOnlyMemory<byte> message, CancellationToken cancellationToken)
    {
        await _sendLock.WaitAsync(cancellationToken);
        using CancellationTokenRegistration abort = HasConnected ? cancellationToken.Register(Dispose) : default;
        if (await TrySendAndUnlockAsync(message).WaitAsync(cancellationToken) is { } error) throw error;
    }

    public void Dispose() => _closing.Cancel();

    /// <summary>
    /// Encodes the frames of a gossip message and of a ping, whose answer confirms that the message has been read.
    /// </summary>
    private static byte[] EncodeWithPing(ReadOnlyMemory<byte> message)
    {
        byte[] bytes = new byte[message.Length + (2 * FrameHeader.HeaderLength)];
        new FrameHeader((uint)message.Length, 0, FrameType.Gossip).Write(bytes);
        message.CopyTo(bytes.AsMemory(FrameHeader.HeaderLength));
        new FrameHeader(0, 0, FrameType.Ping).Write(bytes.AsSpan(bytes.Length - FrameHeader.HeaderLength));
        return bytes;
    }

    // Returns the error instead of throwing it, because the caller may have stopped waiting.
    private async Task<Exception?> TrySendAndUnlockAsync(ReadOnlyMemory<byte> message)
    {
        try
        {
            _stream ??= await ConnectAsync();
            await _stream.WriteAsync(EncodeWithPing(message), _closing.Token);
            if (await WaitForPongAsync(_stream)) return null;
            throw new IOException("The connection closed before the gossip message was acknowledged.");
        }
        catch (Exception error)
        {
            Dispose();
            return error;
        }
        finally
        {
            _sendLock.Release();
        }
    }

    private async Task<Stream> ConnectAsync()
    {
        string? name = _recipient.Name.Length > 0 ? _recipient.Name : null;
        Stream stream = await PeerSocket.ConnectAsync(
            _recipient.Address, _options.Resolver, _options.Identity, name, _closing.Token);
        _closing.Token.Register(stream.Dispose);

        // Accept any process with the recipient's name, because gossip is how a restarted member is found again.
        var expected = new HelloRecipient(_recipient.Address, _recipient.Name) { MayBeGone = name is not null };
        await HelloExchange.RunAsync(stream, _options.Verifier, expected, _closing.Token);
        return stream;
    }

    private async Task<bool> WaitForPongAsync(Stream connection)
    {
        while (await connection.ReadAsync(_reader.ReceiveBuffer, _closing.Token) is > 0 and var count)
        {
            _reader.Advance(count);
            FrameReadStatus read = FrameReadStatus.Complete;
            while (read is FrameReadStatus.Complete)
            {
                read = _reader.Read(out FrameHeader frame, out _);
                if (read is FrameReadStatus.Complete && frame.Type is FrameType.Pong) return true;
            }

            if (read is FrameReadStatus.Invalid) return false;
        }

        return false;
    }
}
