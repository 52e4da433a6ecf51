using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Collects the encoded messages that other threads send to one client, such as published messages, until the
/// connection can insert them between two replies.
/// </summary>
/// <param name="budget">The budget for a long queue.</param>
/// <param name="maxBytes">The maximum length of the queue. A single message may be longer.</param>
internal sealed class PushQueue(MemoryBudget budget, int maxBytes)
{
    private readonly OrderedLock _lock = new(LockRank.Connection);
    private readonly ByteBuffer _messages = new(budget, RespWriter.MaxOverdraftBytes);
    private volatile int _length;
    private bool _isClosed;

    public int Length => _length;

    public bool IsCounted => _messages.IsCounted;

    /// <inheritdoc cref="ByteBuffer.ReservedBytes"/>
    public int ReservedBytes => _messages.ReservedBytes;

    /// <summary>Appends a message. After a message that does not fit, all later ones are refused too.</summary>
    /// <param name="message">The encoded message.</param>
    /// <param name="wasEmpty">Whether the connection has to be woken.</param>
    public bool TryEnqueue(PushMessage message, out bool wasEmpty)
    {
        using (_lock.Enter())
        {
            wasEmpty = _length == 0;
            if (_isClosed) return false;
            bool isWithinLimit = wasEmpty || (long)_length + message.Length <= maxBytes;
            _isClosed = !isWithinLimit || !message.TryAppendTo(_messages);
            _length = _messages.Length;
            return !_isClosed;
        }
    }

    /// <summary>Moves all messages to the end of a writer. Returns false if they do not fit its budget.</summary>
    public bool TryMoveTo(RespWriter writer)
    {
        using (_lock.Enter())
        {
            if (_length == 0) return true;
            bool isMoved = _messages.TryMoveTo(writer.Buffer);
            _length = _messages.Length;
            return isMoved;
        }
    }

    /// <summary>Discards the messages and refuses further ones.</summary>
    public void Close()
    {
        using (_lock.Enter())
        {
            _isClosed = true;
            _messages.Clear();
            _length = 0;
        }
    }
}
