namespace Pinyon.Store.Eviction;

/// <summary>
/// The admission policy of W-TinyLFU: decides whether an entry that leaves the window (the candidate) replaces the next
/// eviction victim of the main region.
/// </summary>
internal struct AdmissionPolicy
{
    // The admission policy compares a new entry (the candidate) with the existing entry that would be evicted for it
    // (the victim). A candidate that was requested more often than the victim is always admitted. All other cases
    // depend on the mode:
    //
    // Lenient mode also admits any candidate with three requests. The cache therefore follows changes in popularity
    // quickly. In a workload that loops over the keys, however, every key reaches three requests, so the cache churns
    // like LRU.
    //
    // Strict mode rejects the candidate, so part of a loop stays cached. To keep formerly popular entries from staying
    // forever, victims are aged as in the CLOCK algorithm. Among the rejected candidates with at least two requests,
    // every second one ages the victim: the victim's frequency is decremented, and it moves to the front of the main
    // region. An entry that is hit before it becomes the victim again regains its frequency. Any other entry is evicted
    // after one or two rounds.
    //
    // Aging on every second rejection is slow enough for loops. An entry is aged twice between two hits only in a loop
    // of more than three times the cache size, and the frequency sketch forgets the keys of such a loop anyway.
    //
    // Source of CLOCK: Corbató, "A Paging Experiment with the Multics System", 1968.
    private const int MinFrequencyToAge = 2;
    private const int AgingInterval = 2;

    private int _rejectionsUntilAging = AgingInterval;

    public AdmissionPolicy(bool isStrict) => IsStrict = isStrict;

    public bool IsStrict { get; set; }

    /// <summary>
    /// Decides whether a new entry (the candidate) replaces the entry that would be evicted next (the victim), based on
    /// how often each was requested recently.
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

/// <summary>
/// The result of W-TinyLFU's admission check, which decides which of two entries is evicted: the candidate (a new entry
/// that is leaving the LRU window) or the victim (the entry that the cache's main region would evict next).
/// </summary>
internal enum AdmissionDecision
{
    /// <summary>
    /// The new entry (the candidate) is evicted, and the existing entry that it competed with (the victim) stays in the
    /// cache.
    /// </summary>
    Reject,

    /// <summary>
    /// The new entry (the candidate) is evicted. The existing entry that it competed with (the victim) stays, but is
    /// aged: its request frequency is decremented, and it moves to the protected queue.
    /// </summary>
    RejectAndAge,

    /// <summary>
    /// The new entry (the candidate) enters the cache's main region, and the existing entry that it competed with (the
    /// victim) is evicted.
    /// </summary>
    Admit,
}
