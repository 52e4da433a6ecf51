using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Executes plain SET and MGET on the calling thread, without allocating. Each method returns false, and has
/// changed and written nothing, if the command needs another member, a loader or a stream.
/// </summary>
internal static class LocalCommands
{
    /// <summary>The keys of a local MGET, which reserves no memory for them.</summary>
    private const int MaxKeys = 1024;

    public static bool TrySet(
        CacheGroup group, in CommandArguments arguments, int valueIndex, long timeToLive, RespWriter output)
    {
        ReadOnlySpan<byte> value = arguments[valueIndex];
        if (!group.Api.Local.TrySet(arguments.FirstKey, value, timeToLive, out SetOutcome outcome)) return false;

        if (outcome.Error is { } error) output.WriteError(FailureErrors.ToError(error));
        else output.WriteOk();
        return true;
    }

    /// <summary>Executes MGET atomically, unless its reply exceeds <see cref="SplitRead.MaxAtomicBytes"/>.</summary>
    public static bool TryGetMany(CacheGroup group, in CommandArguments arguments, BulkStringWriter values)
    {
        if (group.Api.Options.HasLoader || arguments.Count - 1 > MaxKeys) return false;
        for (int i = 1; i < arguments.Count && !group.Api.Local.IsOnlyMember; i++)
        {
            if (!group.Api.Local.Serves(group.Api.Local.GetSlot(arguments[i]))) return false;
        }

        using ProcedureContext context = group.Api.CreateProcedureContext(ProcedureKind.ReadOnly);
        for (int i = 1; i < arguments.Count; i++) context.Declare(arguments[i]);
        context.Prefetch();
        if (!context.TryBegin()) return false;

        int start = values.Output.Length;
        try
        {
            if (TryWriteValues(context, arguments, values)) return true;
        }
        catch (Exception exception) when (exception is BufferLimitException or WorkInterruptedException)
        {
            // Stream the values instead, which needs neither a large buffer nor the locks of all keys.
        }

        values.Output.Truncate(start);
        return false;
    }

    private static bool TryWriteValues(ProcedureContext context, CommandArguments arguments, BulkStringWriter values)
    {
        int keyCount = arguments.Count - 1;
        int freeBytes = SplitRead.MaxAtomicBytes;
        Span<bool> isHit = stackalloc bool[keyCount];
        values.Output.WriteArrayHeader(keyCount);
        for (int i = 1; i <= keyCount; i++)
        {
            var buffer = new EntryBuffer(freeBytes, values);
            context.Read(arguments[i], ref buffer, out EntryHeader entry);
            bool exists = entry.State is EntryState.Found;
            if (exists && entry.Length > freeBytes) return false;

            if (exists) freeBytes -= entry.Length;
            isHit[i - 1] = exists;
            if (exists && entry.Type is EntryType.String) buffer.AdvanceWriter();
            else values.Output.WriteNull();
        }

        // Count the reads only now, because a command that gives up is executed again.
        for (int i = 0; i < keyCount; i++) context.CountRead(arguments[i + 1], isHit[i]);
        return true;
    }
}
