using Microsoft.Extensions.DependencyInjection;

namespace Pinyon.AspNetCore.Hybrid.Freshness;

/// <summary>
/// Decides how long a value that was read from database tables is served: for the <see cref="StalenessBound"/> after
/// its first query, and afterwards only while its tables have been accounted for without a gap since that query.
/// </summary>
/// <remarks>
/// The rule applies at each hit, so it needs no message from a writer. Instances may disagree about a value. One that
/// refuses the value loads it again, like an expired one, and all instances accept the new value.
/// </remarks>
/// <param name="bound">The bound.</param>
/// <param name="accountant">Confirms tables, or is null if none is ever accounted for.</param>
/// <param name="clock">The clock by which entries expire.</param>
internal sealed class FreshnessRule(StalenessBound bound, ITableAccountant? accountant, MonotonicTime clock)
{
    /// <summary>The time by which the way to its owner can make a value seem younger.</summary>
    private const long MaxTransitMilliseconds = 1000;

    public MonotonicTime Clock => clock;

    /// <summary>Whether the application has a database integration, and has not turned the bound off.</summary>
    public bool LimitsUnseenSources { get; private init; }

    /// <inheritdoc cref="ITableAccountant.Positions"/>
    public object? Positions => accountant?.Positions;

    /// <summary>Creates the rule for the values of the node that has the given clock.</summary>
    public static FreshnessRule Create(IServiceProvider services, MonotonicTime clock)
    {
        ITableAccountant? accountant = services.GetService<ITableAccountant>();
        StalenessBound? bound = services.GetService<StalenessBound>();
        return new FreshnessRule(bound ?? StalenessBound.Default, accountant?.Clock == clock ? accountant : null, clock)
        {
            LimitsUnseenSources = bound is { Milliseconds: not null },
        };
    }

    /// <summary>Returns a time before which calls may begin that receive a value, as far as is known now.</summary>
    /// <param name="reads">The value's reads, or null if it has none.</param>
    /// <param name="calledAt">The time at which the asking call began.</param>
    public long GetServedUntil(TableReads? reads, long calledAt)
    {
        if (reads is null || bound.Milliseconds is not { } maxAge) return long.MaxValue;

        // A query's time follows from the entry's expiration, so it lies in the future if that has been extended.
        long until = reads.FirstQueryAt <= clock.Now + MaxTransitMilliseconds ? reads.FirstQueryAt + maxAge : 0;
        return calledAt < until || !CanConfirm(reads) ? until : accountant!.GetConfirmedUntil(reads.Stamps);
    }

    /// <summary>Returns whether a call that began at a time may receive a value, without waiting.</summary>
    public bool Allows(TableReads? reads, long calledAt) => calledAt < GetServedUntil(reads, calledAt);

    /// <summary>Works like <see cref="GetServedUntil"/>, but waits up to a second for a confirmation.</summary>
    public ValueTask<long> GetServedUntilAsync(TableReads? reads, long calledAt, CancellationToken cancellationToken)
    {
        long until = GetServedUntil(reads, calledAt);
        return calledAt < until || !CanConfirm(reads!)
            ? new(until)
            : accountant!.ConfirmAsync(reads!.Stamps, cancellationToken);
    }

    private bool CanConfirm(TableReads reads) => accountant is not null && reads.Stamps.Length > 0;
}

/// <summary>The longest life of a value whose tables are not accounted for.</summary>
/// <param name="Milliseconds">The time from the value's first query, or null for no limit.</param>
internal sealed record StalenessBound(long? Milliseconds)
{
    public static StalenessBound Default { get; } = new(15_000);
}
