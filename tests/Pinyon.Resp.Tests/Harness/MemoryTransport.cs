using System.Net;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>The server's end of an in-memory connection, with the members that its client uses.</summary>
internal sealed class MemoryTransport : IConnectionTransport
{
    /// <summary>The bytes that a client accepts although it does not read, like a socket's buffer.</summary>
    public const int WindowBytes = 64 << 10;

    private ConnectionSignal? _signal;
    private bool _hasClientEnded;
    private bool _isClientGone;

    public EndPoint? RemoteEndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 50_000);

    public EndPoint? LocalEndPoint { get; } = new IPEndPoint(IPAddress.Loopback, 6379);

    public ByteBuffer ToServer { get; } = new(budget: null);

    public ByteBuffer ToClient { get; } = new(budget: null);

    public bool IsClientReading
    {
        get;
        set
        {
            field = value;
            _signal?.Set();
        }
    } = true;

    public bool HasServerEnded { get; private set; }

    public int ReceiveCalls { get; private set; }

    public int SendCalls { get; private set; }

    /// <summary>Called when the server has sent bytes or has ended.</summary>
    public Action? OnChanged { get; set; }

    public bool CanReceive => ToServer.Length > 0 || _hasClientEnded;

    public void Start(ConnectionSignal signal) => _signal = signal;

    public int Receive(Span<byte> buffer)
    {
        ReceiveCalls++;
        if (ToServer.Length == 0) return _hasClientEnded ? IConnectionTransport.Ended : 0;
        int count = Math.Min(buffer.Length, ToServer.Length);
        ToServer.Span[..count].CopyTo(buffer);
        ToServer.Consume(count);
        return count;
    }

    public int Send(ReadOnlySpan<byte> bytes)
    {
        SendCalls++;
        if (_isClientGone) return IConnectionTransport.Ended;
        int count = IsClientReading ? bytes.Length : Math.Clamp(WindowBytes - ToClient.Length, 0, bytes.Length);
        ToClient.TryAppend(bytes[..count]);
        OnChanged?.Invoke();
        return count;
    }

    public void EndSending()
    {
        HasServerEnded = true;
        OnChanged?.Invoke();
    }

    public void Dispose() => EndSending();

    public void SendToServer(ReadOnlySpan<byte> bytes)
    {
        ToServer.TryAppend(bytes);
        _signal?.Set();
    }

    /// <summary>Ends the client's sending direction, or with <paramref name="isGone"/> both directions.</summary>
    public void EndClient(bool isGone)
    {
        _hasClientEnded = true;
        _isClientGone = isGone;
        _signal?.OnInputEnded?.Invoke();
        _signal?.Set();
    }
}
