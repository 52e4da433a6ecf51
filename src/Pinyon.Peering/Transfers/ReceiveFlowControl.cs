namespace Pinyon.Peering.Transfers;

/// <summary>
/// The receiver's side of flow control for one transfer or one connection: checks that the sender stays within its
/// credit, and decides when to grant more. A state machine without I/O, and not thread-safe.
/// <see cref="SendFlowControl"/> explains the protocol.
/// </summary>
/// <param name="length">The total number of bytes to receive.</param>
/// <param name="earlyBytes">The credit that the sender has from the start.</param>
internal sealed class ReceiveFlowControl(long length, int earlyBytes)
{
    // consumed <= received <= granted <= length. The sender gets credit up to one window beyond the consumed bytes.

    private long _received;
    private long _granted = earlyBytes;
    private int _window;

    /// <summary>The number of bytes that have been received but not consumed.</summary>
    public long BufferedBytes => _received - ConsumedBytes;

    public long ConsumedBytes { get; private set; }

    /// <summary>Whether all bytes have been received.</summary>
    public bool IsComplete => _received == length;

    /// <summary>Records that memory for <paramref name="window"/> bytes has been set aside.</summary>
    /// <returns>The credit to send, or zero.</returns>
    public int Open(int window)
    {
        _window = window;
        return Grant(window, minBytes: 1);
    }

    /// <summary>Records that bytes have arrived. Returns false if they exceed the sender's credit.</summary>
    public bool TryReceive(int bytes)
    {
        if (bytes > _granted - _received) return false;
        _received += bytes;
        return true;
    }

    /// <summary>Records that received bytes need no more memory.</summary>
    /// <param name="bytes">The number of bytes.</param>
    /// <param name="maxWindow">Narrows the window for this grant.</param>
    /// <returns>The credit to send, or zero while that would be less than half a window.</returns>
    public int Consume(int bytes, int maxWindow = int.MaxValue)
    {
        Invariant.Assert(bytes <= BufferedBytes, "Only received bytes can be consumed.");
        ConsumedBytes += bytes;
        int window = Math.Min(_window, maxWindow);
        return Grant(window, minBytes: window / 2);
    }

    private int Grant(int window, int minBytes)
    {
        long credit = Math.Min(ConsumedBytes + window, length) - _granted;
        if (credit < Math.Min(minBytes, length - _granted)) return 0;
        _granted += credit;
        return (int)credit;
    }
}
