using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Commands;

/// <summary>Writes the parts of which the structured replies of server commands consist.</summary>
internal static class ReplyExtensions
{
    /// <summary>Writes one key and value of a map.</summary>
    public static void WritePair(this RespWriter reply, string key, string value)
    {
        reply.WriteBulkString(key);
        reply.WriteBulkString(value);
    }

    /// <summary>Writes one key of a map, and its value as an integer.</summary>
    public static void WritePair(this RespWriter reply, string key, long value)
    {
        reply.WriteBulkString(key);
        reply.WriteInteger(value);
    }
}
