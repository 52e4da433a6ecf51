using System.Runtime.CompilerServices;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Contexts;

/// <summary>
/// The latest lease of a context: the time from its construction, or from its removal from a pool, to its release. A
/// factory owns the contexts whose lease began in its async flow, and borrows all others from its caller.
/// </summary>
/// <remarks>
/// A factory can also begin the lease for its request's service scope, which EF Core does not reveal. The request
/// then uses or releases the context from outside the factory. That ends the factory's ownership and its running uses.
/// </remarks>
internal sealed class ContextLease
{
    private static readonly ConditionalWeakTable<DbContext, ContextLease> Leases = [];

    private static readonly Dependency ForeignLease = Dependency.Unshareable(
        "foreign_context",
        "The factory used a pooled context that other code leased after the cache call had begun, so it may serve "
        + "another request. Await the call before the request ends, or give the factory its own context.");

    private volatile FactoryCaller? _owner;

    /// <summary>The value of <see cref="DbContextId.Lease"/>, which grows unseen in a hand-made pool.</summary>
    private int _number;

    /// <summary>The system timestamp at which a pool began the lease, or 0.</summary>
    private long _rentedAt;

    /// <summary>Records a context whose constructor is running.</summary>
    public static void OnCreated(DbContext context)
    {
        if (FactoryScope.CurrentCaller is not { } caller) return;

        Leases.AddOrUpdate(context, new ContextLease { _owner = caller, _number = 1 });
    }

    /// <summary>Records a context that a pool is about to lease.</summary>
    public static void OnRented(DbContext context)
    {
        ContextLease lease = Leases.GetOrAdd(context, static _ => new ContextLease());
        lease._number = context.ContextId.Lease + 1;
        lease._rentedAt = TimeProvider.System.GetTimestamp();
        lease._owner = FactoryScope.CurrentCaller;
    }

    /// <summary>Ends the uses of a context by the factory that owns it, unless that factory releases it.</summary>
    public static Task ReleaseAsync(DbContext context)
    {
        if (!Leases.TryGetValue(context, out ContextLease? lease)) return Task.CompletedTask;
        if (lease._owner is not { } owner) return Task.CompletedTask;
        if (FactoryScope.CurrentCaller?.IsWithin(owner) is true) return Task.CompletedTask;

        lease._owner = null;
        return owner.RecallAsync(context);
    }

    /// <summary>Begins a command, or returns null outside of factories.</summary>
    /// <exception cref="OperationCanceledException">The context is borrowed from a caller that has left.</exception>
    public static ResourceUse? BeginCommand(DbContext context)
    {
        if (Begin(context) is not { } use) return null;
        try
        {
            // The ambient transaction of the owner's caller is borrowed even if the context is not.
            if (use.Owner?.AmbientTransaction is { } ambient && ambient == OpenTransactions.FindAmbient(context))
            {
                using ResourceUse owned = use;
                use = ResourceUse.Begin(use.Scope, context, owner: null);
            }

            if (use.Owner is not null) context.GetService<DisposalObserver>();

            // A failed command does not abort a transaction of SQLite.
            bool mayAbort = use.Owner != use.User && context.Database.ProviderName is not ProviderNames.Sqlite;
            if (mayAbort && OpenTransactions.Contains(context)) use.EnterTransaction();
            return use;
        }
        catch (Exception)
        {
            use.Dispose();
            throw;
        }
    }

    /// <summary>Begins an access without a command. Returns null outside factories, and within another use.</summary>
    /// <inheritdoc cref="BeginCommand" path="/exception"/>
    public static ResourceUse? BeginAccess(DbContext context)
    {
        Reclaim(context);
        return IsIdleInFactory(context) ? Begin(context) : null;
    }

    /// <summary>Begins a use that lasts until the factory returns, because its commands cannot be observed.</summary>
    /// <inheritdoc cref="BeginCommand" path="/exception"/>
    public static void BeginUnobserved(DbContext context)
    {
        Reclaim(context);
        if (IsIdleInFactory(context)) BeginCommand(context);
    }

    // Takes a context from the background factory that owns it, if other code is about to use it. This blocks until
    // the factory's command has been cancelled.
    private static void Reclaim(DbContext context)
    {
        Leases.TryGetValue(context, out ContextLease? lease);
        if (lease?._owner?.HasLeft is true) ReleaseAsync(context).GetAwaiter().GetResult();
    }

    private static bool IsIdleInFactory(DbContext context) => FactoryScope.CurrentCaller?.IsUsing(context) is false;

    private static ResourceUse? Begin(DbContext context)
    {
        if (FactoryScope.CurrentRun is not { } run) return null;

        Leases.TryGetValue(context, out ContextLease? lease);
        FactoryCaller? owner = lease?.FindOwner(context);
        var use = ResourceUse.Begin(run, context, owner);
        if (owner != lease?.FindOwner(context))
        {
            // The context was released meanwhile, and the release may have missed this use.
            use.Dispose();
            return Begin(context);
        }

        // A request that does not await its call can release the context although the caller has not left.
        if (use.Owner is null && lease?._rentedAt > use.FirstCalledAt) FactoryScope.Dependencies?.Add(ForeignLease);
        return use;
    }

    private FactoryCaller? FindOwner(DbContext context) => context.ContextId.Lease <= _number ? _owner : null;

    /// <summary>Reports the release of a context that no pool retains, as a service of that context.</summary>
    /// <remarks>The service is created after the connection, so that it is disposed before it.</remarks>
    internal sealed class DisposalObserver(ICurrentDbContext current) : IDisposable, IAsyncDisposable
    {
        public void Dispose() => ReleaseAsync(current.Context).GetAwaiter().GetResult();

        public ValueTask DisposeAsync() => new(ReleaseAsync(current.Context));
    }
}
