namespace Pinyon.Simulation.Tests;

/// <summary>
/// The updates that simulated clients send. The kinds are not mixed, so that every value identifies the operations that
/// produced it.
/// </summary>
internal enum Updates
{
    None,

    /// <summary>Increments, get-and-set, get-and-remove.</summary>
    Counting,

    /// <summary>Appends, get-and-set, get-and-remove.</summary>
    Appending,

    /// <summary>Expire, get-and-set.</summary>
    Expiring,

    /// <summary>Get-and-set and get-and-remove as transactions, in a scenario with pipelines.</summary>
    Swapping,
}
