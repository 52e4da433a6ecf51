namespace Pinyon.AspNetCore.Hybrid.Freshness;

/// <summary>
/// Knows which tables are accounted for, which means that each of their changes has removed the entries that it
/// affects. Only an integration with a database can know that. An implementation is thread-safe.
/// </summary>
internal interface ITableAccountant
{
    /// <summary>
    /// The clock of all times, which is that of the entries of one node. Null if nothing is accounted.
    /// </summary>
    MonotonicTime? Clock { get; }

    /// <summary>An immutable record of the tables' current state, from which a factory's queries get stamps.</summary>
    object Positions { get; }

    /// <summary>Returns the time until which a value with some stamps may be served, which may have passed.</summary>
    long GetConfirmedUntil(TableStamp[] stamps);

    /// <summary>Works like <see cref="GetConfirmedUntil"/>, but waits up to a second for a current answer.</summary>
    ValueTask<long> ConfirmAsync(TableStamp[] stamps, CancellationToken cancellationToken);
}
