using System.Buffers.Binary;
using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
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

    /// <inheritdoc cref="RespSession.TokenId"/>
    public ulong TokenId { get; init; }

    public ProcedureKind Kind => IsReadOnly ? ProcedureKind.ReadOnly : ProcedureKind.Update;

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
