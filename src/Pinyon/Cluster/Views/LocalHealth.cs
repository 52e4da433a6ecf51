namespace Pinyon.Views;

/// <summary>
/// Measures how short of processor time this process is, from how late its ticks run. A starved node waits longer
/// before it marks a member as down, because the delay may be its own, or that of a machine that both share.
/// </summary>
/// <remarks>
/// The idea is Lifeguard's (Dadgar, Phillips and Currey, DSN-W 2018). Schedulers favor a thread that has slept: with 50
/// busy threads per core, ticks were 8 ms late while replies took a second. Each millisecond therefore weighs heavily.
/// </remarks>
internal sealed class LocalHealth(MonotonicTime time)
{
    public static readonly TimeSpan MaxGracePeriod = TimeSpan.FromSeconds(10);

    private const double GracePerDelay = 750;
    private const double WeightOfLatestTick = 1.0 / 16;

    /// <summary>The grace period is a multiple of this, so that a few late ticks do not delay a failover.</summary>
    private const int StepMilliseconds = 500;

    /// <summary>The share of the grace period that remains after a tick, which halves it in two seconds.</summary>
    private const double Decay = 0.966;

    /// <summary>The mean delay that causes no grace period. Other systems have coarser timers than Linux.</summary>
    private static readonly TimeSpan NormalDelay = TimeSpan.FromMilliseconds(OperatingSystem.IsLinux() ? 3 : 20);

    private TimeSpan _meanDelay;
    private TimeSpan _dueAt = TimeSpan.MaxValue;
    private volatile int _graceMilliseconds;

    /// <summary>How much longer than usual a member may take to answer. It is zero on a healthy machine.</summary>
    public TimeSpan GracePeriod => TimeSpan.FromMilliseconds(_graceMilliseconds / StepMilliseconds * StepMilliseconds);

    /// <summary>How late the latest tick has started.</summary>
    public TimeSpan LatestDelay { get; private set; }

    /// <summary>Whether recent ticks were later than normal.</summary>
    public bool IsStarved => _meanDelay > NormalDelay;

    /// <summary>Records when the next tick is due.</summary>
    public void ExpectTickAfter(TimeSpan interval) => _dueAt = time.PreciseNow + interval;

    /// <summary>Records that a tick has started. Ticks must not run concurrently.</summary>
    /// <param name="isLargeCluster">Whether to react twice as fast, because false failovers cause more load.</param>
    public void Tick(bool isLargeCluster)
    {
        LatestDelay = TimeSpan.FromTicks(Math.Max((time.PreciseNow - _dueAt).Ticks, 0));

        // The limit keeps a single pause of any length from counting as starvation.
        long maxDelay = (NormalDelay / WeightOfLatestTick / 2).Ticks;
        var delay = TimeSpan.FromTicks(Math.Min(LatestDelay.Ticks, maxDelay));
        _dueAt = TimeSpan.MaxValue;
        _meanDelay += (delay - _meanDelay) * WeightOfLatestTick * (isLargeCluster ? 2 : 1);
        double grace = (_meanDelay - NormalDelay).TotalMilliseconds * GracePerDelay;
        _graceMilliseconds = (int)Math.Clamp(grace, _graceMilliseconds * Decay, MaxGracePeriod.TotalMilliseconds);
    }
}
