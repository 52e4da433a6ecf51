using System.Buffers.Binary;
using System.Text;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>Runs a script for one time slice at the owner of its keys, and writes only if the script ends.</summary>
/// <remarks>
/// The argument is a header (the protocol, the permissions, is read-only, is confined, the token ID), the script's
/// SHA-1, the client's command, and the script's source. The result is whether the script has
/// ever used undeclared keys, and the reply.
/// </remarks>
internal sealed class ScriptProcedure(ScriptEngine engine, ScriptCache cache)
{
    public const string Name = "script";

    /// <summary>The maximum size of a command and its script for an attempt at the owner.</summary>
    public const int MaxCallBytes = 48 << 10;

    /// <summary>The further work that a script's commands may do, which makes up its time slice of 2 ms.</summary>
    private const long ExtraCommandCost = 7 * WorkMeter.SliceCost;

    private const int MaxAttempts = 3;
    private const int HeaderBytes = 4 + sizeof(ulong);
    private const int ShaBytes = ScriptCache.ShaLength;

    /// <summary>Makes the attempt on this node, or returns false if this node cannot lock the keys at once.</summary>
    /// <param name="group">The script's database.</param>
    /// <param name="call">The script and its keys.</param>
    /// <param name="arguments">The command that runs the script.</param>
    /// <param name="reply">The reply, or null if the script needs a transaction.</param>
    public bool TryRunLocally(
        CacheGroup group, ScriptCall call, CommandArguments arguments, out ReadOnlyMemory<byte>? reply)
    {
        reply = null;
        using ProcedureContext context = group.Api.CreateProcedureContext(call.Kind);
        foreach (CacheKey key in call.Keys) context.Declare(key);
        if (!context.TryBegin()) return false;
        reply = Run(context, call, arguments);
        return true;
    }

    /// <summary>Makes the attempt on this node or at another owner.</summary>
    /// <returns>The reply, or null if the script needs a transaction.</returns>
    /// <exception cref="CacheException">The owner could not be reached, or its reply was lost.</exception>
    public async ValueTask<ReadOnlyMemory<byte>?> RunAsync(CacheGroup group, ScriptCall call, StoredCommand command)
    {
        if (IsTooLarge(call, command.Arguments)) return null;
        if (TryRunLocally(group, call, command.Arguments, out ReadOnlyMemory<byte>? reply)) return reply;
        if (call.Keys.Length == 0 || !group.Api.Local.HasOneOwner(call.Keys)) return null;
        return Decode(call, await group.Api.CallAsync(Encode(call, command)));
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
        if (!Enum.IsDefined((RespProtocol)header[0]) || view is not ProcedureContext store) throw Malformed();

        ulong tokenId = BinaryPrimitives.ReadUInt64LittleEndian(header[4..]);
        Script script = cache.GetOrAdd(sha, rest[length..], tokenId);
        CacheKey[] keys = ScriptCall.GetKeys(arguments);
        var call = new ScriptCall(script, keys, (RespPermissions)header[1], header[2] != 0, (RespProtocol)header[0])
        {
            IsTracked = header[3] != 0, // confines the script, for whichever reason
            TokenId = tokenId,
        };
        ReadOnlyMemory<byte>? reply = Run(store, call, arguments);
        if (reply is null && store.RefusedBytes == 0) throw new WriteBufferFullException();
        return (byte[])[Convert.ToByte(script.HasUsedUndeclaredKeys), .. reply.GetValueOrDefault().Span];
    }

    public static bool IsTooLarge(ScriptCall call, CommandArguments arguments) =>
        arguments.Encoded.Length + call.Script.Source.Length > MaxCallBytes;

    /// <summary>Returns the procedure call that makes the attempt at the owner of the script's keys.</summary>
    public static ProcedureCall Encode(ScriptCall call, StoredCommand command)
    {
        byte[] argument =
        [
            (byte)call.Protocol, (byte)call.Permissions,
            Convert.ToByte(call.IsReadOnly), Convert.ToByte(call.IsConfined),
            .. ScriptCall.EncodeTokenId(call.TokenId),
            .. Encoding.ASCII.GetBytes(call.Script.Sha), .. command.Encoded.Span, .. call.Script.Source,
        ];
        return new ProcedureCall(Name, call.Kind, call.Keys.Length > 0 ? [.. call.Keys] : [default], argument);
    }

    /// <summary>Interprets the outcome of a procedure call from <see cref="Encode"/>.</summary>
    /// <returns>The reply, or null if the script needs a transaction.</returns>
    /// <exception cref="CacheException">The owner could not be reached, or its reply was lost.</exception>
    public static ReadOnlyMemory<byte>? Decode(ScriptCall call, in ItemOutcome outcome)
    {
        if (outcome.CannotRunAtOwner || outcome.IsLocked) return null;

        // The reply is copied to the client, whose later replies would be misread after an incomplete one.
        ReadOnlyMemory<byte> result = outcome.GetProcedureResult();
        if (result.Length < 2 || ReplyFrames.GetLength(result.Span[1..]) != result.Length - 1)
        {
            throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent a malformed reply.");
        }

        call.Script.RecordRun(hasUsedUndeclaredKeys: result.Span[0] != 0);
        return result[1..];
    }

    private static InvalidDataException Malformed() => new("The request to run a script is malformed.");

    // Returns null, and has written nothing, if the script is too long or too large, or would have to wait.
    private ReadOnlyMemory<byte>? Run(ProcedureContext store, ScriptCall call, CommandArguments arguments)
    {
        store.Meter.ExtendSlice(ExtraCommandCost);
        try
        {
            for (int attempt = 1; ; attempt++)
            {
                using var run = new ScriptRun(engine, call, arguments, store);
                LuaStep step = run.RunSlice();
                if (step is LuaStep.Ended) return Commit(run, store, call.Script);

                // If only the clock has ended the slice, the operating system has probably preempted the script.
                if (step is LuaStep.Called || !run.HasInstructionsLeft || attempt == MaxAttempts) return null;
            }
        }
        catch (Exception error)
            when (error is ScriptException or BufferLimitException or WriteBufferFullException
                or WorkInterruptedException)
        {
            return null;
        }
        catch (CacheException failure)
        {
            return Encoding.UTF8.GetBytes($"-{FailureErrors.ToError(failure)}\r\n");
        }
    }

    // The sender of a pipeline may have less memory for the reply. It is then told the length, and tries again.
    private static ReadOnlyMemory<byte>? Commit(ScriptRun run, ProcedureContext store, Script script)
    {
        script.RecordRun(run.HasUsedUndeclaredKeys);
        if (!store.MayCopy(run.Result.Length) || !run.Writes!.TryCommitAtOnce()) return null;
        return run.Result;
    }
}
