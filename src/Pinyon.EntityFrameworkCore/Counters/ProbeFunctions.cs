using System.Data.Common;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>Says which built-in functions a <see cref="CommitProbe"/> can call, whichever role writes.</summary>
/// <param name="CanReadRows">Whether the functions of <see cref="NewValueProbe"/> work.</param>
/// <param name="CanLogMessages">Whether a transaction can log the marker of a listener.</param>
internal sealed record ProbeFunctions(bool CanReadRows, bool CanLogMessages)
{
    private const string FeatureNotSupported = "0A000";
    private const string Catalog = "pg_class";
    private const string MessageFunction = "pg_logical_emit_message";

    private static readonly string[] CounterFunctions =
    [
        "pg_stat_force_next_flush", "pg_postmaster_start_time", "txid_current_if_assigned",
        "pg_stat_get_xact_tuples_inserted", "pg_stat_get_xact_tuples_updated", "pg_stat_get_xact_tuples_deleted",
        "concat", "concat_ws", "string_agg",
    ];

    private static readonly string[] RowFunctions =
    [
        "to_regclass", "to_regnamespace", "has_schema_privilege", "has_table_privilege", "row_security_active",
        "pg_relation_filenode", "pg_identify_object_as_address", "current_setting", "query_to_xml",
    ];

    private static readonly string Query = $"""
        SELECT {ArePublic(CounterFunctions)} AND has_table_privilege('public', '{Catalog}', 'SELECT'),
            {ArePublic(RowFunctions)}, {ArePublic(MessageFunction)}
        """;

    /// <summary>Returns whether an error is about a feature, function or table that a probe uses.</summary>
    public static bool IsRefusal(DbException error)
    {
        // The class 42 stands for a missing object or right. Its messages name the object in every language.
        string[] names = [.. CounterFunctions, .. RowFunctions, MessageFunction, Catalog];
        return error.SqlState is FeatureNotSupported
            || (error.SqlState is ['4', '2', ..] && names.Any(error.Message.Contains));
    }

    /// <summary>Asks a server for its functions.</summary>
    /// <exception cref="UncountedException">A write could not return its counters.</exception>
    public static async Task<ProbeFunctions> ReadAsync(DbConnection connection, CancellationToken token)
    {
        ProbeFunctions allowed;
        await using DbCommand command = connection.CreateCommand();
        command.CommandText = Query;
        await using (DbDataReader row = await command.ExecuteReaderAsync(token))
        {
            await row.ReadAsync(token);
            if (!row.GetBoolean(0)) throw new UncountedException(ShortLifeNotices.CountersOff);
            allowed = new ProbeFunctions(row.GetBoolean(1), row.GetBoolean(2));
        }

        try
        {
            // Only this error shows that the server was built without libxml.
            command.CommandText = "SELECT query_to_xml('SELECT 1 AS one', false, false, '')";
            if (allowed.CanReadRows) await command.ExecuteNonQueryAsync(token);
            return allowed;
        }
        catch (DbException error) when (error.SqlState is FeatureNotSupported)
        {
            return allowed with { CanReadRows = false };
        }
    }

    private static string ArePublic(params string[] names) => $"""
        (SELECT count(DISTINCT proname) = {names.Length} AND bool_and(has_function_privilege('public', oid, 'EXECUTE'))
        FROM pg_proc WHERE proname IN ('{string.Join("', '", names)}') AND pronamespace = 'pg_catalog'::regnamespace)
        """;
}
