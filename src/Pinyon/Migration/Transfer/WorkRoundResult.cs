namespace Pinyon.Migration.Transfer;

/// <summary>
/// The result of one round of a <see cref="BackgroundWorkLoop"/>, which determines when the next round runs.
/// </summary>
internal enum WorkRoundResult
{
    /// <summary>No work remains. The loop stops until it is woken.</summary>
    Done,

    /// <summary>The round made progress. The next round starts immediately.</summary>
    Continue,

    /// <summary>The round made no progress. The next round starts after a backoff delay.</summary>
    RetryLater,
}
