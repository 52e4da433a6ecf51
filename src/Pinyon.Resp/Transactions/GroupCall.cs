using System.Buffers.Binary;
using System.Text;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// Sends a script, or the queue of an EXEC, to the single owner of a database, which runs it as one transaction while
/// it blocks that database.
/// </summary>
/// <remarks>
/// The argument is a <see cref="GroupCallHeader"/> and the commands as the client sent them. The result is a
/// <see cref="GroupCallOutcome"/> and the replies.
/// </remarks>
internal static class GroupCall
{
    /// <summary>The name of the owner's <see cref="GroupProcedure"/>.</summary>
    public const string ProcedureName = "resp-group";

    /// <summary>Returns whether a session's database has a single owner, and the session may block it.</summary>
    public static bool IsAvailable(RespSession session) =>
        session.Server.Node.GetGroup(session.GroupName).Api.Local.HasSingleOwner
        && SessionTransaction.MayWrite(session)
        && !SessionTransaction.IsOpen(session);

    /// <summary>Runs concatenated commands.</summary>
    /// <returns>Their replies, or null if nothing has run because they need a distributed transaction.</returns>
    /// <exception cref="CacheException">The call failed.</exception>
    /// <exception cref="GroupCallException">The owner has stopped the commands, and written nothing.</exception>
    public static async ValueTask<ReadOnlyMemory<byte>?> SendAsync(
        RespSession session, ReadOnlyMemory<byte> commands, ProcedureKind kind)
    {
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        bool mayWriteNode = session.Grant?.AllowsNode(RespPermissions.Write) is true;
        byte[] argument = new GroupCallHeader(session.Protocol, session.TokenId, mayWriteNode).Encode(commands.Span);
        var call = new ProcedureCall(ProcedureName, kind, Keys: [default], argument)
        {
            MaxCopiedBytes = (int)session.Memory.ValueBytes,
        };

        TimeSpan runTime = session.Server.Options.ScriptTimeout;
        ItemOutcome outcome;
        while ((outcome = await group.Api.CallGroupProcedureAsync(call, runTime)).NeedsMemory)
        {
            int bytes = CopyLimit.GetNeededBytes(group, outcome.OmittedLength, call.MaxCopiedBytes);
            await session.Memory.ReserveValuesAsync(bytes);
            call = call with { MaxCopiedBytes = bytes };
        }

        if (outcome.CannotRunAtOwner) return null;
        ReadOnlyMemory<byte> result = outcome.GetProcedureResult();
        if (result.Span is [(byte)GroupCallOutcome.NeedsLocks]) return null;
        if (result.Span is [(byte)GroupCallOutcome.Completed, ..]) return result[1..];
        throw result.Span is [(byte)GroupCallOutcome.Stopped, .. var error]
            ? new GroupCallException(Encoding.UTF8.GetString(error))
            : new CacheException(CacheFailure.InvalidReply, "The database's owner sent a malformed reply.");
    }
}

/// <summary>What the owner needs to know about the client of a <see cref="GroupCall"/>.</summary>
/// <param name="Protocol">The protocol of the replies.</param>
/// <param name="TokenId">See <see cref="RespSession.TokenId"/>.</param>
/// <param name="MayWriteNode">Whether the client may write to all groups.</param>
internal sealed record GroupCallHeader(RespProtocol Protocol, ulong TokenId, bool MayWriteNode)
{
    public const int Length = 2 + sizeof(ulong);

    /// <exception cref="InvalidDataException">The argument is malformed.</exception>
    public static GroupCallHeader Decode(ReadOnlySpan<byte> argument) =>
        argument.Length >= Length && Enum.IsDefined((RespProtocol)argument[0])
            ? new((RespProtocol)argument[0], BinaryPrimitives.ReadUInt64LittleEndian(argument[2..]), argument[1] != 0)
            : throw new InvalidDataException("The request to run commands is malformed.");

    /// <summary>Returns the header, followed by the commands.</summary>
    public byte[] Encode(ReadOnlySpan<byte> commands)
    {
        byte[] argument = new byte[Length + commands.Length];
        argument[0] = (byte)Protocol;
        argument[1] = Convert.ToByte(MayWriteNode);
        BinaryPrimitives.WriteUInt64LittleEndian(argument.AsSpan(2), TokenId);
        commands.CopyTo(argument.AsSpan(Length));
        return argument;
    }
}

/// <summary>The first byte of the result of a <see cref="GroupCall"/>.</summary>
internal enum GroupCallOutcome : byte
{
    /// <summary>The replies follow. There are none if a watched key has changed.</summary>
    Completed,

    /// <summary>Nothing was written. The text of an error reply follows.</summary>
    Stopped,

    /// <summary>Nothing was written, because the owner cannot run a command, such as one on two databases.</summary>
    NeedsLocks,
}

/// <summary>Reports <see cref="GroupCallOutcome.Stopped"/>. The message is the error reply for the client.</summary>
internal sealed class GroupCallException(string error) : Exception(error);
