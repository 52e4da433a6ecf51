namespace Pinyon.Store.Eviction;

/// <summary>
/// The decision of <see cref="AdmissionPolicy"/> between a candidate from the W-TinyLFU window and the main region's
/// next eviction victim.
/// </summary>
internal enum AdmissionDecision
{
    /// <summary>The candidate is evicted, and the main region's victim stays in the cache.</summary>
    Reject,

    /// <summary>
    /// The candidate is evicted. The main region's victim stays, but its frequency is decremented and it moves to the
    /// front of the protected queue.
    /// </summary>
    RejectAndAge,

    /// <summary>The candidate enters the main region, and the main region's victim is evicted.</summary>
    Admit,
}
