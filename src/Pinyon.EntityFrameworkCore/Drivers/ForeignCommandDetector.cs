using System.Data.Common;
using System.Diagnostics;
using System.Transactions;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Contexts;
using Pinyon.EntityFrameworkCore.Entities;
using Pinyon.EntityFrameworkCore.Queries;
using Pinyon.EntityFrameworkCore.Tags;
using static Pinyon.AspNetCore.Hybrid.EntryDependencies;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Makes a factory depend on every table if it sends a command in another way than through a registered context, for
/// example through Dapper. Such a command also uses the context and the transaction of its connection.
/// </summary>
/// <remarks>
/// Npgsql and MySqlConnector report such commands as activities, and SqlClient as diagnostic events. Neither is
/// requested for other commands.
/// </remarks>
internal static class ForeignCommandDetector
{
    private const string ReadProperty = "Pinyon.Read";
    private const string UnseenOutcome = "A factory's command ended after its cache call, and may have failed.";

    /// <summary>The factory whose commands are ignored. An interceptor can start other factories meanwhile.</summary>
    private static readonly AsyncLocal<EntryDependencies?> Suppressed = new();

    private static readonly DependencyNotice Notice = new(
        NoticeEffect.DependsOnAllTables,
        "foreign_command",
        "The factory sent a command through Dapper, ADO.NET or an unregistered context, so its tables are unknown, "
        + "and its result lives for at most MaxStaleness. Use LINQ on a registered context, or set IgnoreDependencies "
        + "and your own tags.");

    private static readonly Dependency OpenReader = Dependency.Unshareable(
        "open_reader", "The factory returned while a data reader was open. Dispose readers inside the factory.");

    private static readonly Dependency InTransaction = Dependency.Unshareable(
        "transaction",
        "The factory sent a command through Dapper or ADO.NET in an open transaction, so it may have seen uncommitted "
        + "or old data. Read through the cache before or after the transaction.");

    private static readonly Dependency UnknownDatabase = Dependency.Unshareable(
        "foreign_command",
        "The factory sent a command through Dapper or ADO.NET on a connection that names no database. Name the "
        + "database in the connection string.");

    private static readonly Lazy<ActivityListener> Listener = new(Listen);

    /// <summary>Whether a command that began now would count as a factory's foreign command.</summary>
    public static bool IsWatching => Factory is not null;

    /// <summary>The factory that is sending a foreign command, or null.</summary>
    private static EntryDependencies? Factory =>
        FactoryScope.Dependencies is { } factory && factory != Suppressed.Value ? factory : null;

    /// <summary>Starts listening for the rest of the process's life.</summary>
    public static void Start() => _ = Listener.Value;

    /// <summary>Records that the running factory can send commands to a database without a trace.</summary>
    public static void AddUnseenCommands(string database, bool isInTransaction)
    {
        if (Factory is not { } factory) return;

        factory.Add(isInTransaction ? InTransaction : Describe(factory, database, sql: "", hasTimeParameter: false));
    }

    /// <summary>Ignores the commands of the calling method until the result is disposed.</summary>
    public static Suppression Suppress()
    {
        if (Factory is not { } factory) return default;

        Suppressed.Value = factory;
        return new Suppression(isActive: true);
    }

    private static ActivityListener Listen()
    {
        new DiagnosticSubscriber(
            "SqlClientDiagnosticListener", "Microsoft.Data.SqlClient.WriteCommandBefore", OnSqlClientCommand)
        {
            IsNeeded = static () => Factory is not null,
        }.Subscribe();
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name is "Npgsql" or "MySqlConnector",
            Sample = static (ref options) => Sample(options.Source, options.Name),
            SampleUsingParentId = static (ref options) => Sample(options.Source, options.Name),
            ActivityStarted = OnStarted,
            ActivityStopped = OnStopped,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private static ActivitySamplingResult Sample(ActivitySource source, string name) =>
        Factory is not null && IsCommand(source, name) ? ActivitySamplingResult.AllData : ActivitySamplingResult.None;

    private static bool IsCommand(ActivitySource source, string name) =>
        source.Name is "Npgsql" ? !name.StartsWith("CONNECT ", StringComparison.Ordinal) : name is "Execute";

    private static void OnStarted(Activity activity)
    {
        if (Factory is not { } factory || !IsCommand(activity.Source, activity.OperationName)) return;

        EnterAmbientTransaction(factory);
        activity.SetCustomProperty(
            ReadProperty, new RunningCommand(factory, factory.BeginRead(OpenReader), factory.Now));
    }

    // The drivers describe a command only after its activity has started. MySqlConnector has two sets of tag names.
    private static void OnStopped(Activity activity)
    {
        if (activity.GetCustomProperty(ReadProperty) is not RunningCommand command) return;

        EntryDependencies factory = command.Factory;
        string? database = Find("db.namespace", "db.name");
        if (int.TryParse(Find("db.npgsql.connection_id", "db.connection_id"), null, out int process))
        {
            DbConnection? connection = ExposedConnections.Find(process, database);
            bool isInTransaction = OpenTransactions.ContainsProcess(process)
                || (connection is not null && ConnectionInspector.HasTransaction(connection));
            if (isInTransaction) EnterTransaction(factory, connection);

            // A caller that has left does not see an error, which may have rolled back its transaction. PostgreSQL
            // remembers that until the commit, but MySqlConnector does not even trace an error among the rows.
            bool isRefused = connection is not null && !ExposedConnections.TryUse(connection, isInTransaction);
            if (isRefused && isInTransaction && activity.Source.Name is "MySqlConnector")
            {
                OpenTransactions.Abort(connection!, new InvalidOperationException(UnseenOutcome));
            }
        }

        Dependency described =
            Describe(factory, database, Find("db.query.text", "db.statement"), hasTimeParameter: false);
        command.Read.Complete(described with { Reads = new TableReads(command.StartedAt, Stamps: []) });

        string? Find(string tag, string alternative) =>
            (activity.GetTagItem(tag) ?? activity.GetTagItem(alternative))?.ToString();
    }

    private static void OnSqlClientCommand(object? payload)
    {
        if (Factory is not { } factory || payload is not IEnumerable<KeyValuePair<string, object>> fields) return;
        if (fields.FirstOrDefault(each => each.Key is "Command").Value is not DbCommand command) return;

        EnterAmbientTransaction(factory);
        bool isInTransaction = command.Transaction is not null;
        if (isInTransaction) EnterTransaction(factory, command.Connection);
        if (command.Connection is { } connection) ExposedConnections.TryUse(connection, isInTransaction);
        bool hasTimeParameter = TimeParameterDetector.HasFraction(command.Parameters);
        factory.Add(Describe(factory, command.Connection?.Database, command.CommandText, hasTimeParameter));
    }

    // A scope is the factory's own if its caller has none.
    private static void EnterAmbientTransaction(EntryDependencies factory)
    {
        if (!HasAmbientTransaction()) return;

        if (FactoryScope.CurrentCaller?.AmbientTransaction is null) factory.Add(InTransaction);
        else EnterTransaction(factory, connection: null);
    }

    // Only the context of a connection knows who owns its transaction. Any other may belong to the factory's caller.
    private static void EnterTransaction(EntryDependencies factory, DbConnection? connection)
    {
        factory.Add(InTransaction);
        if (connection is not null && ExposedConnections.Contains(connection)) return;
        if (FactoryScope.CurrentRun is not { } run) return;
        try
        {
            using var use = ResourceUse.Begin(run, typeof(DbTransaction), owner: null);
            use.EnterTransaction();
        }
        catch (OperationCanceledException)
        {
            // The refusal has revoked the factory, and the driver does not expect an exception.
        }
    }

    // A driver omits the text of some commands, such as batches, which may then read the clock.
    private static Dependency Describe(EntryDependencies factory, string? database, string? sql, bool hasTimeParameter)
    {
        if (string.IsNullOrEmpty(database)) return UnknownDatabase;

        var names = new DatabaseTags(database);
        if (sql is not null) ReturnedEntities.Of(factory).AddCommand(sql);
        bool readsClock = hasTimeParameter || sql is null || FootprintRecorder.ChangesWithTime(sql);
        long expiresAt = DatabaseClock.GetExpiration(readsClock, factory);
        return new Dependency([names.WholeDatabase, names.AnyTable], expiresAt)
        {
            Notice = Notice,
            Reads = new TableReads(factory.Now, Stamps: []),
        };
    }

    private static bool HasAmbientTransaction()
    {
        try
        {
            return Transaction.Current is not null;
        }
        catch (InvalidOperationException)
        {
            return true; // The scope is complete, but has not committed yet.
        }
    }

    private sealed record RunningCommand(EntryDependencies Factory, PendingRead Read, long StartedAt);

    /// <summary>Ends the effect of <see cref="Suppress"/>.</summary>
    internal readonly struct Suppression(bool isActive) : IDisposable
    {
        public void Dispose()
        {
            if (isActive) Suppressed.Value = null;
        }
    }
}
