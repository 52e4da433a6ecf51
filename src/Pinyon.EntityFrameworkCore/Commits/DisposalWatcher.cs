using System.Data.Common;
using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Commits;

/// <summary>Reports that EF Core has disposed a transaction, which no interceptor is told.</summary>
internal static class DisposalWatcher
{
    private static readonly ConditionalWeakTable<DbTransaction, Action> Callbacks = [];

    // A subscriber slightly slows all events of EF Core, so only the applications that need one get it.
    private static readonly Lazy<IDisposable> Subscription =
        new(new DiagnosticSubscriber(DbLoggerCategory.Name, RelationalEventId.TransactionDisposed.Name!, OnDisposed)
            .Subscribe);

    /// <summary>Sets the action that runs after a transaction's disposal, before that returns.</summary>
    public static void Watch(DbTransaction transaction, Action onDisposed)
    {
        _ = Subscription.Value;
        Callbacks.AddOrUpdate(transaction, onDisposed);
    }

    public static void Forget(DbTransaction transaction) => Callbacks.Remove(transaction);

    private static void OnDisposed(object? payload)
    {
        if (payload is TransactionEventData data && Callbacks.Remove(data.Transaction, out Action? action)) action();
    }
}
