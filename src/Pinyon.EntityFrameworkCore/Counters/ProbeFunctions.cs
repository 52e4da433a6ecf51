using System.Data.Common;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>Says which built-in functions a <see cref="CommitProbe"/> can call, whichever role writes.</summary>
/// <param name="CanLogMessages">Whether a transaction can log the marker of a listener.</param>
internal sealed record ProbeFunctions(bool CanLogMessages)
{
    private const string MessageFunction = "pg_logical_emit_message";

    private static readonly string[] CounterFunctions =
    [
        "pg_stat_force_next_flush", "pg_postmaster_start_time", "txid_current_if_assigned",
        "pg_stat_get_xact_tuples_inserted", "pg_stat_get_xact_tuples_updated", "pg_stat_get_xact_tuples_deleted",
        "concat", "concat_ws", "string_agg", "unnest", "pg_lock_status", "pg_backend_pid",
    ];

    private static readonly string Query = $"SELECT {ArePublic(CounterFunctions)}, {ArePublic(MessageFunction)}";

    /// <summary>Returns whether an error is about a function that a probe uses.</summary>
    /// <remarks>The class 42 stands for a missing object or right. Its messages name it in every language.</remarks>
    public static bool IsRefusal(DbException error) =>
        error.SqlState is ['4', '2', ..] && CounterFunctions.Append(MessageFunction).Any(error.Message.Contains);

    /// <summary>Asks a server for its functions.</summary>
    /// <exception cref="UncountedException">A write could not return its counters.</exception>
    public static async Task<ProbeFunctions> ReadAsync(DbConnection connection, CancellationToken token)
    {
        await using DbCommand command = connection.CreateCommand();
        command.CommandText = Query;
        await using DbDataReader row = await command.ExecuteReaderAsync(token);
        await row.ReadAsync(token);
        if (!row.GetBoolean(0)) throw new UncountedException(ShortLifeNotices.CountersOff);
        return new ProbeFunctions(row.GetBoolean(1));
    }

    private static string ArePublic(params string[] names) => $"""
        (SELECT count(DISTINCT proname) = {names.Length} AND bool_and(has_function_privilege('public', oid, 'EXECUTE'))
        FROM pg_proc WHERE proname IN ('{string.Join("', '", names)}') AND pronamespace = 'pg_catalog'::regnamespace)
        """;
}
