namespace Pinyon.Membership.Gossip;

/// <summary>
/// Tracks how long a suspect member has left to refute the suspicion before it is declared dead. The timeout shrinks as
/// more members confirm the suspicion.
/// </summary>
/// <remarks>
/// An unhealthy node suspects healthy members, but no other member confirms that. The timeout with one accuser is
/// therefore six times as long as with three (Lifeguard, "Suspicion").
/// </remarks>
internal sealed class Suspicion
{
    private readonly HashSet<string> _accusers;
    private readonly int _expected;
    private readonly long _since;
    private readonly double _shortest;

    /// <summary>Starts the suspicion timeout for a member.</summary>
    /// <param name="accuser">The name of the first member that could not reach the suspect.</param>
    /// <param name="members">The number of live members, including this node and the suspect.</param>
    /// <param name="now">The current time, in milliseconds.</param>
    public Suspicion(string accuser, int members, long now)
    {
        _accusers = new HashSet<string>(StringComparer.Ordinal) { accuser };
        _since = now;
        _expected = GossipTimes.SuspicionMultiplier - 2;
        // The cluster is too small to provide that many confirmations, so expect none.
        if (members - 2 < _expected) _expected = 0;
        _shortest = GossipTimes.SuspicionMultiplier * Math.Max(1, Math.Log10(members)) * GossipTimes.ProbeInterval;
    }

    /// <summary>Records that another member also suspects the target, which shortens the timeout.</summary>
    /// <returns>
    /// True if the accuser is new and was counted, so the confirmation should be spread to other members.
    /// </returns>
    public bool Confirm(string accuser) => _accusers.Count <= _expected && _accusers.Add(accuser);

    public bool IsOver(long now) => now - _since >= Time();

    private double Time()
    {
        if (_expected == 0) return _shortest;
        double longest = GossipTimes.SuspicionStretch * _shortest;
        double confirmed = Math.Log(_accusers.Count) / Math.Log(_expected + 1);
        return longest - (confirmed * (longest - _shortest));
    }
}
