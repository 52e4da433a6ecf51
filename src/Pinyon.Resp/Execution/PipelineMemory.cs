using Pinyon.Configuration;
using Pinyon.Requests;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>Decides how much a <see cref="Pipeline"/> may hold, and keeps its reservation of buffer memory.</summary>
/// <remarks>This is a mutable structure, so that a pipeline needs no further object.</remarks>
internal struct PipelineMemory(RespSession session)
{
    // A pipeline gets the first of these that is available. It waits only for the last:
    //
    //   full size    While the buffer budget is mostly unused: one reservation for the largest pipeline.
    //   exact size   While half of the budget is free: the bytes of its commands, and of the values that it expects.
    //   allowance    A few small commands and values, which are part of the connection's fixed share of the memory.
    //   turn         One larger command or value at a time, in the share of its key's owner (see TransitTurn).
    //
    // Pipelines that wait for a frozen owner or a slow loader can therefore hold only half of the buffer budget, and
    // their memory only makes other pipelines shorter.

    /// <summary>The number of keys in a connection's allowance.</summary>
    public const int FreeKeys = 16;

    /// <summary>The size of the commands in a connection's allowance, and also the length of the values.</summary>
    public const int FreeBytes = 4 << 10;

    /// <summary>The length of the values that a command with several keys reads ahead without a reservation.</summary>
    public const int FreeMultiKeyBytes = 16 << 10;

    /// <inheritdoc cref="MemoryPlan.CopiesPerValue"/>
    public const int Copies = MemoryPlan.CopiesPerValue;

    private const int FullBytes =
        (Pipeline.MaxKeys * CommandMemory.BytesPerKey) + (Copies * Pipeline.MaxCommandBytes) + Pipeline.MaxValueBytes;

    /// <summary>The step in which an exact reservation grows, so that not every command changes the budget.</summary>
    private const int StepBytes = 8 << 10;

    private long _reservedBytes;
    private long _forwardedBytes;

    /// <summary>Whether the reservation covers the largest pipeline.</summary>
    public readonly bool IsFullSized => _reservedBytes >= FullBytes;

    /// <summary>Returns the expected length of the values of some reads, with a margin for longer ones.</summary>
    public readonly long EstimateValueBytes(int reads) =>
        Math.Min(2L * reads * session.Memory.AverageValueLength, Pipeline.MaxValueBytes);

    /// <summary>Returns the memory for the only command of a pipeline, or 0 if the allowance covers it.</summary>
    public readonly long GetLoneCommandBytes(long commandBytes, int reads)
    {
        // A larger command is streamed from the input buffer, which has its own reservation.
        long copiedBytes = commandBytes > Pipeline.MaxCommandBytes ? 0 : commandBytes;
        long bytes = copiedBytes + Math.Min(EstimateValueBytes(reads) / 2, LocalAccessor.MaxCopiedLength);
        return bytes <= FreeBytes ? 0 : Copies * bytes;
    }

    /// <summary>Reserves memory for the largest pipeline, if the budget is mostly unused.</summary>
    public bool TryGrowToFullSize() => IsFullSized || (session.Server.HasSpareMemory() && TryGrowTo(FullBytes));

    /// <summary>Returns whether the allowance or a reservation covers a pipeline of a given size.</summary>
    public bool TryCover(int keys, long commandBytes, int reads)
    {
        if (IsFullSized) return true;
        long valueBytes = EstimateValueBytes(reads);
        if (keys <= FreeKeys && commandBytes <= FreeBytes && valueBytes <= FreeBytes) return true;
        return TryGrowToFullSize()
            || TryGrowTo((keys * CommandMemory.BytesPerKey) + (Copies * commandBytes) + valueBytes);
    }

    /// <summary>Returns whether the reservation is, or could be made, at least <paramref name="bytes"/>.</summary>
    public bool TryGrowTo(long bytes)
    {
        if (bytes <= _reservedBytes) return true;
        long addedBytes = Math.Max(bytes - _reservedBytes, StepBytes);
        if (!session.Server.TryReserveForSpeed(addedBytes)) return false;
        _reservedBytes += addedBytes;
        return true;
    }

    /// <summary>Returns whether commands of a total size may be forwarded without a turn.</summary>
    public bool TryForward(long commandBytes)
    {
        if (commandBytes is <= FreeBytes or > Pipeline.MaxCommandBytes || commandBytes <= _forwardedBytes) return true;
        long addedBytes = Math.Max(commandBytes - _forwardedBytes, StepBytes);
        if (!session.Server.ForwardedBytes.TryReserve(addedBytes)) return false;
        _forwardedBytes += addedBytes;
        return true;
    }

    public void Release()
    {
        if (_forwardedBytes > 0) session.Server.ForwardedBytes.Release(_forwardedBytes);
        _forwardedBytes = 0;
        if (_reservedBytes > 0) session.Server.Buffers.Release(_reservedBytes);
        _reservedBytes = 0;
    }
}
