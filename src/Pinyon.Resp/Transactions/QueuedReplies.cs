using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Transactions;

/// <summary>Holds the replies of queued commands until they can be written in the order of the queue.</summary>
/// <param name="count">The number of queued commands.</param>
/// <param name="maxBytes">The maximum total size of the replies. Further replies are replaced by errors.</param>
internal sealed class QueuedReplies(int count, long maxBytes)
{
    private readonly ReadOnlyMemory<byte>[] _replies = new ReadOnlyMemory<byte>[count];

    /// <summary>The total size of the replies that have not been taken.</summary>
    public long Bytes { get; private set; }

    public bool Contains(int index) => !_replies[index].IsEmpty;

    public bool IsError(int index) => _replies[index].Span is [(byte)'-', ..];

    /// <summary>Returns whether <see cref="Set"/> stores a result, instead of replacing it with errors.</summary>
    public bool Fits(ReadOnlyMemory<byte> result) => Bytes == 0 || Bytes + result.Length <= maxBytes;

    /// <summary>Splits the result of a transaction into the replies of the commands at the given positions.</summary>
    /// <exception cref="CacheException">The result does not have one reply per command.</exception>
    public void Set(int[] indexes, ReadOnlyMemory<byte> result)
    {
        if (!Fits(result))
        {
            SetError(indexes, ReplyLimit.DescribeCommandError(maxBytes));
            return;
        }

        foreach (int index in indexes)
        {
            int length = ReplyFrames.GetLength(result.Span);
            if (length < 0) throw new CacheException(CacheFailure.InvalidReply, "The owner sent a malformed reply.");
            Replace(index, result[..length]);
            result = result[length..];
        }
    }

    /// <summary>Gives the commands at the given positions the same error reply.</summary>
    public void SetError(int[] indexes, string error)
    {
        using var writer = new RespWriter();
        writer.WriteError(error);
        byte[] reply = writer.ToArray();
        foreach (int index in indexes) Replace(index, reply);
    }

    /// <summary>Removes and returns a command's reply, which is empty if the command has not run yet.</summary>
    public ReadOnlyMemory<byte> Take(int index)
    {
        ReadOnlyMemory<byte> reply = _replies[index];
        Replace(index, default);
        return reply;
    }

    private void Replace(int index, ReadOnlyMemory<byte> reply)
    {
        Bytes += reply.Length - _replies[index].Length;
        _replies[index] = reply;
    }
}
