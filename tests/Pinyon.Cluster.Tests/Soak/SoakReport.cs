namespace Pinyon.Cluster.Tests.Soak;

/// <summary>Collects the results of a soak test, and compares them with the guarantees. Thread-safe.</summary>
internal sealed class SoakReport
{
    /// <summary>The memory budget of each node.</summary>
    public const long BudgetBytes = 16 << 20;

    /// <summary>The documentation of <c>--memory</c> allows 128 MB for the process itself.</summary>
    private const long MaxMemoryBytes = BudgetBytes + (128 << 20);

    private const double MinHotHitRatio = 0.99;

    /// <summary>A bound for each operation, because the hit ratio of a week would hide one bad operation.</summary>
    private const double MaxHotKeyLoss = 0.05;

    private const double MinMeanFill = 0.75;

    private readonly Lock _lock = new();
    private readonly Dictionary<Verdict, int> _verdicts = [];
    private readonly HashSet<SoakKey> _lostHotKeys = [];
    private readonly List<double> _fills = [];
    private readonly Dictionary<SoakAim, (double Achieved, double Possible)> _scores = [];
    private int _hotReads;
    private int _hotHits;
    private double _worstHotKeyLoss;
    private long _peakMemoryBytes;

    private double HotHitRatio => (double)_hotHits / Math.Max(_hotReads, 1);

    private double MeanFill => _fills.DefaultIfEmpty().Average();

    /// <summary>Counts a response, and returns how many responses have had this verdict.</summary>
    public int AddVerdict(Verdict verdict)
    {
        lock (_lock) return _verdicts[verdict] = CountOf(verdict) + 1;
    }

    public void AddHotRead(SoakKey key, bool isHit)
    {
        lock (_lock)
        {
            _hotReads++;
            if (isHit) _hotHits++;
            else _lostHotKeys.Add(key);
        }
    }

    /// <summary>Counts successes toward an aim, and the number of successes that were possible.</summary>
    public void AddScore(SoakAim aim, double achieved, double possible = 1)
    {
        lock (_lock)
        {
            (double Achieved, double Possible) score = _scores.GetValueOrDefault(aim);
            _scores[aim] = (score.Achieved + achieved, score.Possible + possible);
        }
    }

    public void AddMemorySample(long bytes)
    {
        lock (_lock) _peakMemoryBytes = Math.Max(_peakMemoryBytes, bytes);
    }

    /// <summary>Ends an operation, and returns the number of hot keys that missed during the operation.</summary>
    /// <param name="fill">The fraction of the cluster's memory budget that is in use.</param>
    public int EndOperation(double fill)
    {
        lock (_lock)
        {
            int lost = _lostHotKeys.Count;
            _lostHotKeys.Clear();
            _worstHotKeyLoss = Math.Max(_worstHotKeyLoss, (double)lost / SoakLoad.HotKeyCount);
            _fills.Add(fill);
            return lost;
        }
    }

    /// <summary>Returns one sentence for each bound that the results exceed.</summary>
    public List<string> FindViolations()
    {
        List<string> violations = FindResponseViolations();
        lock (_lock)
        {
            if (HotHitRatio < MinHotHitRatio) violations.Add($"The hot-key hit ratio is below {MinHotHitRatio}.");
            if (_worstHotKeyLoss > MaxHotKeyLoss) violations.Add($"Over {MaxHotKeyLoss:P0} of the hot keys were lost.");
            if (_peakMemoryBytes > MaxMemoryBytes) violations.Add($"A node used over {MaxMemoryBytes >> 20} MB.");
            if (MeanFill < MinMeanFill) violations.Add("The caches were not full.");
        }

        return violations;
    }

    /// <summary>Returns the violations that concern neither the hot keys nor the memory of the servers.</summary>
    public List<string> FindResponseViolations()
    {
        List<string> violations = [];
        lock (_lock)
        {
            if (CountOf(Verdict.Failed) > 0) violations.Add("Requests failed.");
            if (CountOf(Verdict.Foreign) > 0) violations.Add("Reads returned foreign values.");
            if (CountOf(Verdict.Stale) > 0) violations.Add("Reads were stale.");
            violations.AddRange(
                from score in _scores
                where score.Value.Achieved < score.Key.MinRatio * score.Value.Possible
                select $"The {score.Key.Name} are below {score.Key.MinRatio:P0}.");
        }

        return violations;
    }

    public override string ToString()
    {
        lock (_lock)
        {
            return $"{_verdicts.Values.Sum():N0} requests, {CountOf(Verdict.Failed)} failed, "
                + $"{CountOf(Verdict.Foreign)} foreign values, {CountOf(Verdict.Stale)} stale reads "
                + $"(and {CountOf(Verdict.ExcusedStale)} within the stated exceptions), "
                + $"hot-key hit ratio {HotHitRatio:0.0000} (at most {_worstHotKeyLoss:P1} lost in one operation), "
                + $"peak memory {_peakMemoryBytes >> 20} MB, caches {MeanFill:P0} full"
                + string.Concat(_scores.Select(
                    score => $", {score.Key.Name} {score.Value.Achieved:N0} of {score.Value.Possible:N0}"));
        }
    }

    private int CountOf(Verdict verdict) => _verdicts.GetValueOrDefault(verdict);
}
