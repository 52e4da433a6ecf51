using System.Diagnostics;
using System.Transactions;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Tags;
using static Pinyon.AspNetCore.Hybrid.EntryDependencies;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>
/// Makes a factory depend on every table if it sends an Npgsql command in another way than through a registered
/// context, for example through Dapper.
/// </summary>
/// <remarks>Npgsql's tracing reports such commands. Activities are requested for no others.</remarks>
internal static class ForeignCommandDetector
{
    private const string ReadProperty = "Pinyon.Read";

    /// <summary>The factory whose commands are ignored. An interceptor can start other factories meanwhile.</summary>
    private static readonly AsyncLocal<EntryDependencies?> Suppressed = new();

    private static readonly DependencyNotice Notice = new(
        NoticeEffect.DependsOnAllTables,
        "foreign_command",
        "The factory sent a command through Dapper, ADO.NET or an unregistered context, so its tables are unknown. "
        + "Use LINQ on a registered context, or set IgnoreDependencies and your own tags.");

    private static readonly Dependency OpenReader = Dependency.Unshareable(
        "open_reader", "The factory returned while a data reader was open. Dispose readers inside the factory.");

    private static readonly Dependency InTransaction = Dependency.Unshareable(
        "transaction",
        "The factory sent a command through Dapper or ADO.NET in an open transaction, so it may have seen uncommitted "
        + "or old data. Read through the cache before or after the transaction.");

    private static readonly Lazy<ActivityListener> Listener = new(Listen);

    /// <summary>The factory that is sending a foreign command, or null.</summary>
    private static EntryDependencies? Factory =>
        FactoryScope.Dependencies is { } factory && factory != Suppressed.Value ? factory : null;

    /// <summary>Starts listening for the rest of the process's life.</summary>
    public static void Start() => _ = Listener.Value;

    /// <summary>Ignores the commands of the calling method until the result is disposed.</summary>
    public static Suppression Suppress()
    {
        if (Factory is not { } factory) return default;

        Suppressed.Value = factory;
        return new Suppression(isActive: true);
    }

    private static ActivityListener Listen()
    {
        var listener = new ActivityListener
        {
            ShouldListenTo = static source => source.Name is "Npgsql",
            Sample = static (ref options) => Sample(options.Name),
            SampleUsingParentId = static (ref options) => Sample(options.Name),
            ActivityStarted = OnStarted,
            ActivityStopped = OnStopped,
        };
        ActivitySource.AddActivityListener(listener);
        return listener;
    }

    private static ActivitySamplingResult Sample(string name) =>
        Factory is null || name.StartsWith("CONNECT ", StringComparison.Ordinal)
            ? ActivitySamplingResult.None
            : ActivitySamplingResult.AllData;

    private static void OnStarted(Activity activity)
    {
        if (Sample(activity.OperationName) is ActivitySamplingResult.None || Factory is not { } factory) return;

        if (HasAmbientTransaction()) factory.Add(InTransaction);
        activity.SetCustomProperty(ReadProperty, (factory, factory.BeginRead(OpenReader)));
    }

    // Npgsql describes a command only after its activity has started.
    private static void OnStopped(Activity activity)
    {
        if (activity.GetCustomProperty(ReadProperty) is not (EntryDependencies factory, PendingRead read)) return;
        if (activity.GetTagItem("db.namespace") is not string database) return;

        if (activity.GetTagItem("db.npgsql.connection_id") is int process && OpenTransactions.ContainsProcess(process))
        {
            factory.Add(InTransaction);
        }

        var names = new DatabaseTags(database);
        bool readsClock = activity.GetTagItem("db.query.text") is string sql && DatabaseClock.IsReadBy(sql);
        long expiresAt = DatabaseClock.GetExpiration(readsClock, factory);
        read.Complete(new Dependency([names.WholeDatabase, names.AnyTable], expiresAt) { Notice = Notice });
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

    /// <summary>Ends the effect of <see cref="Suppress"/>.</summary>
    internal readonly struct Suppression(bool isActive) : IDisposable
    {
        public void Dispose()
        {
            if (isActive) Suppressed.Value = null;
        }
    }
}
