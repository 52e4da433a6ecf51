namespace Pinyon.Peering.Transfers;

/// <summary>
/// The sender's side of flow control on one peer connection: decides which transfer may send how many bytes next. A
/// state machine without I/O, and not thread-safe. <see cref="ReceiveFlowControl"/> is the other side.
/// </summary>
internal sealed class SendFlowControl
{
    // A message above 65 KB is a transfer: a start frame with the message's head, and data frames with its body. Each
    // byte of a body needs credit, and credit is memory that the receiver has set aside. The receiver's I/O thread
    // therefore never waits for memory, and a consumer that reads slowly delays only its own transfer.
    //
    //   sender                                      receiver
    //   start, data (early credit) ───────────────► reserves memory for the transfer, or queues it
    //                              ◄─────────────── credit for the transfer; credit for the connection's window
    //   data … ───────────────────────────────────► more credit as the consumer reads
    //
    // Early credit comes from the connection's window, and saves most transfers the round trip. Unlike in HTTP/2
    // (RFC 9113, section 5.2), later credit does not count against that window. Transfers that wait for memory can
    // then exhaust the window without blocking the transfers whose completion would free the memory.

    /// <summary>The ID with which credit addresses the connection's window.</summary>
    public const uint ConnectionId = 0;

    /// <summary>The most bytes that one transfer may take from the connection's window.</summary>
    public const int MaxEarlyBytes = 256 << 10;

    private readonly Dictionary<uint, LinkedListNode<Transfer>> _transfers = [];
    private readonly LinkedList<Transfer> _ready = [];
    private long _window;

    /// <summary>Whether any transfer has credit for more bytes.</summary>
    public bool CanSend => _ready.Count > 0;

    /// <summary>Returns the early credit that <see cref="Open"/> would give a transfer now.</summary>
    public int GetEarlyBytes(int length) => (int)Math.Min(Math.Min(length, MaxEarlyBytes), _window);

    /// <summary>Starts a transfer of <paramref name="length"/> bytes, and returns its early credit.</summary>
    public int Open(uint id, int length)
    {
        Invariant.Assert(id != ConnectionId && length > 0, "A transfer has an ID and a body.");
        int earlyBytes = GetEarlyBytes(length);
        _window -= earlyBytes;
        _transfers.Add(id, new LinkedListNode<Transfer>(new Transfer(id, length)));
        AddCredit(id, (uint)earlyBytes);
        return earlyBytes;
    }

    /// <summary>Adds credit to a transfer or to the connection. Credit for an ended transfer is ignored.</summary>
    public void AddCredit(uint id, uint bytes)
    {
        if (id == ConnectionId) _window = Math.Min(_window + bytes, int.MaxValue);
        if (!_transfers.TryGetValue(id, out LinkedListNode<Transfer>? node)) return;

        Transfer transfer = node.Value;
        transfer.Credit = (int)Math.Min(transfer.Credit + bytes, transfer.Unsent);
        if (transfer.Credit > 0 && node.List is null) _ready.AddLast(node);
    }

    /// <summary>Takes the credit for the next data frame. Transfers with credit take turns.</summary>
    /// <returns>False if no transfer has credit.</returns>
    public bool TryTake(int maxBytes, out uint id, out int bytes)
    {
        id = 0;
        bytes = 0;
        if (_ready.First is not { Value: var transfer } node) return false;

        id = transfer.Id;
        bytes = Math.Min(transfer.Credit, maxBytes);
        transfer.Credit -= bytes;
        transfer.Unsent -= bytes;
        _ready.RemoveFirst();
        if (transfer.Credit > 0) _ready.AddLast(node);
        return true;
    }

    /// <summary>Forgets a transfer. The receiver returns the early credit, even if it was not used.</summary>
    public void Close(uint id)
    {
        if (_transfers.Remove(id, out LinkedListNode<Transfer>? node)) node.List?.Remove(node);
    }

    private sealed class Transfer(uint id, int length)
    {
        public uint Id => id;

        public int Unsent { get; set; } = length;

        public int Credit { get; set; }
    }
}
