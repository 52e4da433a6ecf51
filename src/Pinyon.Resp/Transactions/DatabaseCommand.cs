using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Transactions;

/// <summary>
/// A command on all keys of a database, such as SCAN or FLUSHDB. It runs on the client's node, or within a transaction
/// at the database's single owner.
/// </summary>
internal sealed class DatabaseCommand(
    string name, int arity, CommandFlags flags, string summary, DatabaseHandler handler)
    : AsyncSessionCommand(name, arity, flags, summary, Bind(handler))
{
    public DatabaseHandler DatabaseHandler { get; } = handler;

    private static AsyncSessionHandler Bind(DatabaseHandler run) =>
        async (session, command, reply) => await run(await DatabaseView.OpenAsync(session), command, reply);
}

/// <summary>Runs a <see cref="DatabaseCommand"/>, and writes its reply.</summary>
internal delegate ValueTask DatabaseHandler(DatabaseView database, StoredCommand command, RespWriter reply);
