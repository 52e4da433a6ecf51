using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>A data command in a <see cref="Pipeline"/>: its cache operations, and how they become its reply.</summary>
internal abstract class ForwardedCommand(DataCommand row, StoredCommand stored)
{
    public DataCommand Row => row;

    public StoredCommand Stored => stored;

    /// <summary>The timestamp at which the command arrived.</summary>
    public long StartedAt { get; set; }

    /// <summary>Adds the command's operations to the pipeline's batch.</summary>
    public abstract void AddTo(Pipeline pipeline);

    /// <summary>Waits for the command's operations, writes one reply, and releases the operations.</summary>
    /// <exception cref="CacheException">The command failed, and nothing has been written.</exception>
    public abstract ValueTask WriteReplyAsync(Pipeline pipeline, RespWriter output);
}
