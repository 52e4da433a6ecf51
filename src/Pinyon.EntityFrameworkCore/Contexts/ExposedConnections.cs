using System.Data;
using System.Data.Common;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>
/// The connections that contexts have handed out. A factory that uses one uses its context, even if the connection was
/// taken before the cache call. A pooled context keeps its connection for its next lease.
/// </summary>
internal static class ExposedConnections
{
    private static readonly ConditionalWeakTable<DbConnection, DbContext> Contexts = [];

    private static readonly Dependency Released = Dependency.Unshareable(
        "foreign_context",
        "The factory used the connection of a context that was no longer lent to it. Give the factory its own "
        + "connection or context.");

    public static void Add(DbConnection connection, DbContext context)
    {
        if (!Contexts.TryAdd(connection, context)) return;

        connection.StateChange += OnStateChange;
        UntracedConnections.Watch(connection, context);
    }

    public static bool Contains(DbConnection connection) => Contexts.TryGetValue(connection, out _);

    /// <summary>Returns the open connection that a PostgreSQL process or MySQL thread serves, or null.</summary>
    public static DbConnection? Find(int process, string? database) => Contexts.Select(each => each.Key)
        .FirstOrDefault(each => ConnectionInspector.FindProcess(each) == process && each.Database == database);

    /// <summary>Begins the running factory's use of a connection's context. Returns false if it is refused.</summary>
    /// <remarks>Drivers call this, and an exception would leave their connection in an undefined state.</remarks>
    public static bool TryUse(DbConnection connection, bool isInTransaction)
    {
        if (FactoryScope.CurrentRun is null || !Contexts.TryGetValue(connection, out DbContext? context)) return true;
        try
        {
            ContextLease.BeginUnobserved(context);
            using ResourceUse? use = isInTransaction ? ContextLease.BeginCommand(context) : null;
            use?.EnterTransaction();
            return true;
        }
        catch (OperationCanceledException)
        {
            return false; // The refusal has revoked the factory.
        }
        catch (InvalidOperationException)
        {
            FactoryScope.Dependencies?.Add(Released); // The context is disposed, or its TransactionScope is complete.
            return false;
        }
    }

    // This precedes the command, and needs no tracing.
    private static void OnStateChange(object sender, StateChangeEventArgs change)
    {
        if (change.CurrentState is ConnectionState.Open) TryUse((DbConnection)sender, isInTransaction: false);
    }
}
