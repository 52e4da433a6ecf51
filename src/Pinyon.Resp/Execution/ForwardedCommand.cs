using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>A command in a <see cref="Pipeline"/>: its cache operations, and how they become its reply.</summary>
internal abstract class ForwardedCommand(Command row, StoredCommand stored)
{
    public Command Row => row;

    public StoredCommand Stored => stored;

    /// <summary>The timestamp at which the command arrived.</summary>
    public long StartedAt { get; set; }

    /// <summary>The length that <see cref="Pipeline.EarlyReplies"/> had when the command arrived.</summary>
    public int EarlyRepliesEnd { get; set; }

    /// <summary>The index of the command's operation in its pipeline's batch, or -1 for none or several.</summary>
    public int Index { get; protected set; } = -1;

    /// <summary>The hash of the argument after the name if that is a key, and otherwise 0.</summary>
    public ulong KeyHash { get; set; }

    /// <summary>The command's position among the commands that its pipeline has seen.</summary>
    public int Position { get; set; }

    /// <summary>
    /// Null if the command may overtake any command on other keys. Otherwise it overtakes only those of its series.
    /// </summary>
    public object? Series { get; set; }

    /// <summary>Whether later commands outside the <see cref="Series"/> may take effect first.</summary>
    public virtual bool CanBeOvertaken => true;

    public virtual int KeyCount => row.Keys == KeyPositions.One ? 1 : row.Keys.Count(stored.Arguments);

    /// <summary>The size of the command's request to the owner, in bytes.</summary>
    public virtual long Bytes => stored.Encoded.Length;

    /// <summary>Updates the session when a pipeline has accepted the command.</summary>
    public virtual void OnAdded(RespSession session)
    {
    }

    /// <summary>Adds the command's operations to the pipeline's batch.</summary>
    public abstract void AddTo(Pipeline pipeline);

    /// <summary>Writes one reply and releases the operations. That of <see cref="Index"/> has run.</summary>
    /// <exception cref="CacheException">The command failed, and nothing has been written.</exception>
    public abstract ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output);
}
