namespace Pinyon.Peering.Port;

/// <summary>
/// Limits the number of connections on the peer port. When the limit is reached, the oldest unauthenticated connection
/// is evicted; a member's connection is evicted only for another member's.
/// </summary>
/// <param name="most">The maximum number of connections.</param>
/// <param name="isMember">
/// Returns whether a connection belongs to a member. Called only when many connections are open.
/// </param>
internal sealed class Places<T>(int most, Func<T, bool> isMember)
    where T : class
{
    /// <summary>
    /// Connections that are not known to be a member's may use only 1/N of the limit, where N is this constant. Each
    /// can cost as much as a member's connection, without being useful to the cluster.
    /// </summary>
    /// <remarks>
    /// A member's connection also counts as unauthenticated until its address is known, or if address translation hides
    /// the address.
    /// </remarks>
    public const int StrangersPart = 8;

    private readonly int _mostStrangers = Math.Max(1, most / StrangersPart);
    private readonly Lock _lock = new();
    private readonly List<T> _taken = [];

    /// <summary>The number of admitted connections.</summary>
    public int Count
    {
        get
        {
            lock (_lock) return _taken.Count;
        }
    }

    /// <summary>Admits a new connection, and evicts one if a limit would be exceeded.</summary>
    /// <returns>
    /// The evicted connection, which may be the new one and which the caller must close; or null if there was capacity.
    /// </returns>
    public T? Take(T newcomer)
    {
        lock (_lock)
        {
            T? leaving = null;
            if (_taken.Count >= most || ExceedsUnauthenticatedLimitLocked(newcomer))
            {
                leaving = _taken.Find(other => !isMember(other));
                leaving ??= isMember(newcomer) ? _taken[0] : newcomer;
            }

            _taken.Add(newcomer);
            if (leaving is not null) _taken.Remove(leaving);
            return leaving;
        }
    }

    /// <summary>
    /// Removes and returns the oldest connection that does not belong to a member, or returns null if there is none.
    /// </summary>
    public T? TakeStrangers()
    {
        lock (_lock)
        {
            T? leaving = _taken.Find(other => !isMember(other));
            if (leaving is not null) _taken.Remove(leaving);
            return leaving;
        }
    }

    /// <summary>Removes a closed connection, which frees its permit.</summary>
    public void GiveBack(T connection)
    {
        lock (_lock) _taken.Remove(connection);
    }

    /// <summary>Returns the admitted connections, oldest first.</summary>
    public T[] ToArray()
    {
        lock (_lock) return [.. _taken];
    }

    private bool ExceedsUnauthenticatedLimitLocked(T newcomer)
    {
        if (_taken.Count < _mostStrangers || isMember(newcomer)) return false;
        return _taken.Count(other => !isMember(other)) >= _mostStrangers;
    }
}
