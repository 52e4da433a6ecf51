using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Transactions;

/// <summary>Holds the replies of queued commands until they can be written in the order of the queue.</summary>
/// <param name="count">The number of queued commands.</param>
/// <param name="maxBytes">The maximum total size of the replies. Further replies are replaced by errors.</param>
internal sealed class QueuedReplies(int count, long maxBytes)
{
    private readonly ReadOnlyMemory<byte>[] _replies = new ReadOnlyMemory<byte>[count];
    private long _bytes;

    public bool Contains(int index) => !_replies[index].IsEmpty;

    public bool IsError(int index) => _replies[index].Span is [(byte)'-', ..];

    /// <summary>Splits the result of a transaction into the replies of the commands at the given positions.</summary>
    /// <exception cref="CacheException">The result does not have one reply per command.</exception>
    public void Set(int[] indexes, ReadOnlyMemory<byte> result)
    {
        if (_bytes > 0 && _bytes + result.Length > maxBytes)
        {
            SetError(indexes, KeyspaceErrors.RepliesTooLarge);
            return;
        }

        _bytes += result.Length;
        foreach (int index in indexes)
        {
            int length = ReplyFrames.GetLength(result.Span);
            if (length < 0) throw new CacheException(CacheFailure.InvalidReply, "The owner sent a malformed reply.");
            _replies[index] = result[..length];
            result = result[length..];
        }
    }

    /// <summary>Gives the commands at the given positions the same error reply.</summary>
    public void SetError(int[] indexes, string error)
    {
        using var writer = new RespWriter();
        writer.WriteError(error);
        byte[] reply = writer.ToArray();
        foreach (int index in indexes) _replies[index] = reply;
    }

    /// <summary>Writes a command's reply. Returns false if the command has not run yet.</summary>
    public bool TryWrite(int index, RespWriter output)
    {
        if (!Contains(index)) return false;
        try
        {
            output.WriteRaw(_replies[index].Span);
        }
        catch (BufferLimitException exception)
        {
            output.WriteError(exception.Message);
        }

        return true;
    }
}
