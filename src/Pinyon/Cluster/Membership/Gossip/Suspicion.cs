namespace Pinyon.Membership.Gossip;

/// <summary>
/// Tracks how long a suspect member has left to refute the suspicion before it is declared dead. The timeout shrinks as
/// more members confirm the suspicion.
/// </summary>
/// <remarks>
/// A suspicion that no other member confirms may be the fault of an unhealthy accuser. The timeout with one accuser is
/// therefore six times as long as with three (Lifeguard, "Suspicion").
/// </remarks>
internal sealed class Suspicion
{
    private readonly HashSet<string> _accusers;
    private readonly int _expectedConfirmations;
    private readonly long _startedAt;
    private readonly double _minTimeout;

    /// <summary>Starts the suspicion timeout for a member.</summary>
    /// <param name="accuser">The name of the first member that could not reach the suspect.</param>
    /// <param name="memberCount">The number of live members, including this node and the suspect.</param>
    /// <param name="now">The current time, in milliseconds.</param>
    public Suspicion(string accuser, int memberCount, long now)
    {
        _accusers = new HashSet<string>(StringComparer.Ordinal) { accuser };
        _startedAt = now;
        _expectedConfirmations = GossipParameters.SuspicionMultiplier - 2;
        // Expect no confirmations if the cluster has too few members to provide them. The suspect and the first accuser
        // cannot confirm, so they are subtracted.
        if (memberCount - 2 < _expectedConfirmations) _expectedConfirmations = 0;
        _minTimeout = GossipParameters.SuspicionMultiplier * Math.Max(1, Math.Log10(memberCount))
            * GossipParameters.ProbeInterval;
    }

    /// <summary>Records that another member also suspects the target, which shortens the timeout.</summary>
    /// <returns>
    /// True if the accuser is new and was counted, so the confirmation should be spread to other members.
    /// </returns>
    public bool Confirm(string accuser) => _accusers.Count <= _expectedConfirmations && _accusers.Add(accuser);

    public bool IsExpired(long now) => now - _startedAt >= GetTimeout();

    private double GetTimeout()
    {
        if (_expectedConfirmations == 0) return _minTimeout;
        double maxTimeout = GossipParameters.MaxSuspicionTimeoutMultiplier * _minTimeout;
        double confirmedFraction = Math.Log(_accusers.Count) / Math.Log(_expectedConfirmations + 1);
        return maxTimeout - (confirmedFraction * (maxTimeout - _minTimeout));
    }
}
