using System.Buffers.Binary;
using System.Text;
using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>Runs a script for one time slice at the owner of its keys, and writes only if the script ends.</summary>
/// <remarks>
/// The argument is a header (the protocol, the permissions, is read-only, is tracked, the token ID), the script's
/// SHA-1, the client's command, and the script's source. The result is a <see cref="ScriptOutcome"/> and the reply.
/// </remarks>
internal sealed class ScriptProcedure(ScriptEngine engine, ScriptCache cache)
{
    public const string Name = "script";

    /// <summary>The maximum size of a command and its script for an attempt at the owner.</summary>
    public const int MaxCallBytes = 48 << 10;

    private const int HeaderBytes = 4 + sizeof(ulong);
    private const int ShaBytes = ScriptCache.ShaLength;

    /// <summary>Makes the attempt on this node. Returns null if this node cannot lock the keys at once.</summary>
    public (ScriptOutcome Outcome, ReadOnlyMemory<byte> Reply)? TryRunLocally(
        CacheGroup group, ScriptCall call, CommandArguments arguments)
    {
        using IProcedureContext context = group.Api.CreateProcedureContext(call.Kind);
        foreach (CacheKey key in call.Keys) context.Declare(key);
        return context.TryBegin() ? Run(context, call, arguments) : null;
    }

    /// <summary>Makes the attempt on this node or at another owner.</summary>
    /// <exception cref="CacheException">The owner could not be reached, or its reply was lost.</exception>
    public async ValueTask<(ScriptOutcome Outcome, ReadOnlyMemory<byte> Reply)> RunAsync(
        CacheGroup group, ScriptCall call, StoredCommand command)
    {
        if (IsTooLarge(call, command.Arguments)) return (ScriptOutcome.NeedsLocks, default);
        if (TryRunLocally(group, call, command.Arguments) is { } result) return result;
        return call.Keys.Length > 0 && group.Api.Local.HasOneOwner(call.Keys)
            ? Decode(await group.Api.CallAsync(Encode(call, command)))
            : (ScriptOutcome.NeedsLocks, default);
    }

    /// <summary>Makes the attempt for another member.</summary>
    /// <exception cref="InvalidDataException">The argument is malformed.</exception>
    public ReadOnlyMemory<byte> Receive(IProcedureView view, ReadOnlyMemory<byte> argument)
    {
        if (argument.Length - HeaderBytes - ShaBytes is < 0 or > MaxCallBytes) throw Malformed();
        ReadOnlySpan<byte> header = argument.Span[..HeaderBytes];
        ReadOnlySpan<byte> sha = argument.Span.Slice(HeaderBytes, ShaBytes);
        ReadOnlySpan<byte> rest = argument.Span[(HeaderBytes + ShaBytes)..];
        ParseStatus status = new CommandParser().Parse(rest, out CommandArguments arguments, out int length);
        if (status is not ParseStatus.Complete || arguments.Count < ScriptCall.FirstKeyIndex) throw Malformed();
        if (!Enum.IsDefined((RespProtocol)header[0]) || view is not IProcedureContext store) throw Malformed();

        ulong tokenId = BinaryPrimitives.ReadUInt64LittleEndian(header[4..]);
        Script script = cache.Find(sha) ?? cache.Add(rest[length..], tokenId);
        var call = new ScriptCall(
            script, GetKeys(arguments), (RespPermissions)header[1], header[2] != 0, (RespProtocol)header[0])
        {
            IsTracked = header[3] != 0,
            TokenId = tokenId,
        };
        (ScriptOutcome outcome, ReadOnlyMemory<byte> reply) = Run(store, call, arguments);
        return (byte[])[(byte)outcome, .. reply.Span];
    }

    /// <summary>Returns copies of the declared keys of EVAL or one of its variants.</summary>
    public static CacheKey[] GetKeys(CommandArguments arguments)
    {
        var keys = new CacheKey[KeyPositions.Counted(ScriptCall.FirstKeyIndex - 1).Count(arguments)];
        for (int i = 0; i < keys.Length; i++) keys[i] = new(arguments[ScriptCall.FirstKeyIndex + i].ToArray());
        return keys;
    }

    public static bool IsTooLarge(ScriptCall call, CommandArguments arguments) =>
        arguments.Encoded.Length + call.Script.Source.Length > MaxCallBytes;

    /// <summary>Returns the procedure call that makes the attempt at the owner of the script's keys.</summary>
    public static ProcedureCall Encode(ScriptCall call, StoredCommand command)
    {
        byte[] argument =
        [
            (byte)call.Protocol, (byte)call.Permissions,
            Convert.ToByte(call.IsReadOnly), Convert.ToByte(call.IsTracked), .. ScriptCall.EncodeTokenId(call.TokenId),
            .. Encoding.ASCII.GetBytes(call.Script.Sha), .. command.Encoded.Span, .. call.Script.Source,
        ];
        return new ProcedureCall(Name, call.Kind, [.. call.Keys], argument);
    }

    /// <summary>Interprets the outcome of a procedure call from <see cref="Encode"/>.</summary>
    /// <exception cref="CacheException">The owner could not be reached, or its reply was lost.</exception>
    public static (ScriptOutcome Outcome, ReadOnlyMemory<byte> Reply) Decode(in ItemOutcome outcome)
    {
        if (outcome.CannotRunAtOwner || outcome.IsLocked) return (ScriptOutcome.NeedsLocks, default);

        ReadOnlyMemory<byte> result = outcome.GetProcedureResult();
        return IsValidResult(result.Span)
            ? ((ScriptOutcome)result.Span[0], result[1..])
            : throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");
    }

    private static InvalidDataException Malformed() => new("The request to run a script is malformed.");

    // The reply is copied to the client, whose later replies would be misread after an incomplete one.
    private static bool IsValidResult(ReadOnlySpan<byte> result) => result switch
    {
        [(byte)ScriptOutcome.Completed, .. var reply] => !reply.IsEmpty && ReplyFrames.GetLength(reply) == reply.Length,
        [var outcome] => Enum.IsDefined((ScriptOutcome)outcome),
        _ => false,
    };

    private (ScriptOutcome, ReadOnlyMemory<byte>) Run(
        IProcedureContext store, ScriptCall call, CommandArguments arguments)
    {
        try
        {
            using var run = new ScriptRun(engine, call, arguments, store);
            LuaStep step = run.RunSlice();
            if (step is LuaStep.Paused && run.HasInstructionsLeft) return (ScriptOutcome.OutOfTime, default);

            // The sender of a pipeline may have less memory for the reply. It is then told the length, and tries again.
            if (step is not LuaStep.Ended || !store.MayCopy(run.Result.Length)) return (ScriptOutcome.NeedsLocks, null);
            if (!run.Writes!.TryCommitAtOnce()) return (ScriptOutcome.NeedsLocks, default);
            return (ScriptOutcome.Completed, run.Result);
        }
        catch (Exception error)
            when (error is ScriptException or BufferLimitException or WriteBufferFullException
                or WorkInterruptedException)
        {
            return (ScriptOutcome.NeedsLocks, default);
        }
        catch (CacheException failure)
        {
            return (ScriptOutcome.Completed, Encoding.UTF8.GetBytes($"-{FailureErrors.ToError(failure)}\r\n"));
        }
    }
}

/// <summary>The result of a script's attempt at the owner of its keys. It is sent between members.</summary>
internal enum ScriptOutcome : byte
{
    Completed,

    /// <summary>
    /// The script needs a distributed transaction: it is too long or too large, its keys have several owners, or
    /// it would have to wait for an undeclared key. Nothing was written.
    /// </summary>
    NeedsLocks,

    /// <summary>Only the clock has ended the time slice, perhaps after a preemption. Nothing was written.</summary>
    OutOfTime,
}
