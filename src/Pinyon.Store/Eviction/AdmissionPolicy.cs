namespace Pinyon.Store.Eviction;

/// <summary>
/// The admission policy of W-TinyLFU: decides whether an entry that leaves the window (the candidate) replaces the next
/// eviction victim of the main region.
/// </summary>
internal struct AdmissionPolicy
{
    // Both modes admit a candidate that was requested more often than the victim. They differ when the frequencies are
    // not decisive:
    //
    //     lenient   A candidate with three requests is always admitted. The main region follows current popularity,
    //               but in a looping workload every key reaches three requests, and the cache churns like LRU.
    //     strict    The candidate loses a tie, so part of a loop stays cached. Formerly popular entries would stay too,
    //               so every second rejected candidate with at least two requests advances a CLOCK hand: the victim's
    //               frequency is decremented, and the victim moves to the front of the main region. An entry that is
    //               hit before the hand returns loses nothing; any other entry is evicted after one or two rounds.
    //
    // The hand advances at half the rate of such candidates. It therefore passes an entry twice between two hits only
    // in loops of more than three times the cache size, whose keys the frequency sketch forgets anyway.
    //
    // Source of CLOCK: Corbató, "A Paging Experiment with the Multics System", 1968.
    private const int MinFrequencyToAge = 2;
    private const int AgingInterval = 2;

    private int _rejectionsUntilAging = AgingInterval;

    public AdmissionPolicy(bool isStrict) => IsStrict = isStrict;

    public bool IsStrict { get; set; }

    /// <summary>
    /// Decides whether to admit a candidate to the main region or to retain the victim, given the recent request
    /// frequency of each.
    /// </summary>
    public AdmissionDecision Decide(int candidateFrequency, int victimFrequency)
    {
        if (candidateFrequency > victimFrequency) return AdmissionDecision.Admit;
        if (!IsStrict)
        {
            return candidateFrequency == FrequencySketch.MaxFrequency
                ? AdmissionDecision.Admit
                : AdmissionDecision.Reject;
        }

        if (candidateFrequency < MinFrequencyToAge) return AdmissionDecision.Reject;

        _rejectionsUntilAging--;
        if (_rejectionsUntilAging > 0) return AdmissionDecision.Reject;
        _rejectionsUntilAging = AgingInterval;
        return AdmissionDecision.RejectAndAge;
    }
}
