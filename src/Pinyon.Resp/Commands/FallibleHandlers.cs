using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Commands;

/// <summary>Supports handlers that return their errors, which saves a step after each check of an argument.</summary>
internal static class FallibleHandlers
{
    /// <summary>Like <see cref="DataHandler"/>, but can return an error text that replaces the written reply.</summary>
    public delegate string? Handler(CommandArguments arguments, Keyspace keyspace, RespWriter reply);

    public static DataHandler Handle(Handler handler) => (arguments, keyspace, reply) =>
    {
        int start = reply.Length;
        if (handler(arguments, keyspace, reply) is not { } error) return;
        reply.Truncate(start);
        reply.WriteError(error);
    };
}
