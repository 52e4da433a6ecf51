namespace Pinyon.Handoff;

/// <summary>The result of one round of a <see cref="WorkLoop"/>, which determines when the next round runs.</summary>
internal enum WorkRound
{
    /// <summary>No work remains. The loop stops until it is woken.</summary>
    Over,

    /// <summary>The round made progress. The next round starts immediately.</summary>
    Again,

    /// <summary>The round made no progress. The next round starts after a backoff delay.</summary>
    Later,
}
