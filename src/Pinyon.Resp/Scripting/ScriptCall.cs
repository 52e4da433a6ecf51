using System.Buffers.Binary;
using Pinyon.Messages;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Scripting;

/// <summary>A client's request to run a script.</summary>
/// <param name="Script">The script.</param>
/// <param name="Keys">The declared keys, in the order of the command.</param>
/// <param name="Permissions">The client's permissions for the selected database.</param>
/// <param name="IsReadOnly">Whether the script may not write.</param>
/// <param name="Protocol">The protocol of the reply.</param>
internal sealed record ScriptCall(
    Script Script, CacheKey[] Keys, RespPermissions Permissions, bool IsReadOnly, RespProtocol Protocol)
{
    /// <summary>The index of the first key in EVAL and its variants.</summary>
    public const int FirstKeyIndex = 3;

    private const int MaxScannedKeys = 8;

    private HashSet<CacheKey>? _keySet;

    /// <summary>Whether the client uses tracking, so that its node must learn of each undeclared key.</summary>
    public bool IsTracked { get; init; }

    /// <summary>
    /// Returns whether a later command of the script's pipeline may already have used a key. Null if there is no such
    /// command.
    /// </summary>
    public Predicate<CacheKey>? WasOvertakenBy { get; init; }

    /// <inheritdoc cref="RespSession.TokenId"/>
    public ulong TokenId { get; init; }

    public ProcedureKind Kind => IsReadOnly ? ProcedureKind.ReadOnly : ProcedureKind.Update;

    /// <summary>Whether an owner must give up at an undeclared key, which the client's node has to check.</summary>
    public bool IsConfined => IsTracked || WasOvertakenBy is not null;

    /// <summary>Creates the call of EVAL or one of its variants, whose keys are valid.</summary>
    public static ScriptCall Create(
        Script script, Command row, CommandArguments arguments, RespPermissions permissions, RespProtocol protocol) =>
        new(script, GetKeys(arguments), permissions, row.Has(CommandFlags.ReadOnly) || script.IsReadOnly, protocol);

    /// <summary>Returns copies of the declared keys of EVAL or one of its variants.</summary>
    public static CacheKey[] GetKeys(CommandArguments arguments)
    {
        var keys = new CacheKey[KeyPositions.Counted(FirstKeyIndex - 1).Count(arguments)];
        for (int i = 0; i < keys.Length; i++) keys[i] = new(arguments[FirstKeyIndex + i].ToArray());
        return keys;
    }

    /// <summary>Returns the error reply if the keys of EVAL or one of its variants are invalid.</summary>
    public static string? FindKeyError(CommandArguments arguments, RespOptions options)
    {
        if (!arguments.TryGetInt64(FirstKeyIndex - 1, out long count)) return RespErrors.NotInteger;
        if (count < 0) return "ERR Number of keys can't be negative";
        if (count > arguments.Count - FirstKeyIndex) return "ERR Number of keys can't be greater than number of args";
        if (count > options.MaxTransactionKeys) return KeyspaceErrors.TooManyKeys(options.MaxTransactionKeys);
        for (int i = FirstKeyIndex; i < FirstKeyIndex + count; i++)
        {
            if (arguments[i].Length > CacheKey.MaxLength) return KeyspaceErrors.KeyTooLong;
        }

        return null;
    }

    /// <summary>Returns whether a variant of EVAL names its script by the SHA-1 instead of the source.</summary>
    public static bool HasSha(Command row) => row.Name is "evalsha" or "evalsha_ro";

    /// <summary>Returns a token ID as it is sent to other members.</summary>
    public static byte[] EncodeTokenId(ulong tokenId)
    {
        byte[] bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, tokenId);
        return bytes;
    }

    public bool Declares(ReadOnlySpan<byte> key)
    {
        if (Keys.Length > MaxScannedKeys) return (_keySet ??= [.. Keys]).Contains(new CacheKey(key.ToArray()));
        foreach (CacheKey declared in Keys)
        {
            if (declared.Bytes.Span.SequenceEqual(key)) return true;
        }

        return false;
    }
}
