namespace Pinyon.Store.Eviction;

/// <summary>
/// Detects that the working set is stable: nearly all hits go to entries that are already known to be popular, and
/// hardly any new key is requested again. <see cref="WTinyLfuPolicy"/> then needs no window.
/// </summary>
internal struct StabilityDetector
{
    // The score rises by one for each hit on an entry with the maximum request frequency, and falls by ReusePenalty
    // for each hit on another entry. The working set becomes stable when the score reaches a quarter of the number of
    // cached entries, and stays stable until the score is zero. Refaults are only sampled, so each one costs a fixed
    // fraction of that threshold. One-time keys do not change the score.
    private const int ReusePenalty = 256;
    private const int RefaultPenaltyDivisor = 4;
    private const int EntriesPerRequiredHit = 4;
    private const int MinRequiredHits = 16;

    private long _score;
    private int _requiredHits;

    public bool IsStable { get; private set; }

    /// <summary>Records a hit on an entry that already has the maximum request frequency.</summary>
    public void OnPopularEntryHit() => _score++;

    /// <summary>Records a hit on an entry that is below the maximum request frequency.</summary>
    public void OnNewEntryHit() => LowerScore(ReusePenalty);

    /// <summary>Records a refault that <see cref="StaleEntryDetector"/> has sampled.</summary>
    public void OnRefault() => LowerScore(_requiredHits / RefaultPenaltyDivisor);

    /// <summary>Checks whether the working set has become stable. Call once per tuning period.</summary>
    /// <param name="entries">The number of cached entries.</param>
    public void Update(int entries)
    {
        _requiredHits = Math.Max(entries / EntriesPerRequiredHit, MinRequiredHits);
        if (_score < _requiredHits) return;
        _score = _requiredHits;
        IsStable = true;
    }

    private void LowerScore(int penalty)
    {
        _score = Math.Max(_score - penalty, 0);
        if (_score == 0) IsStable = false;
    }
}
