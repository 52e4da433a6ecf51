namespace Pinyon.Peering.Port;

/// <summary>
/// Limits the number of connections on the peer port. When the limit is reached, the oldest unauthenticated connection
/// is evicted; a member's connection is evicted only for another member's.
/// </summary>
/// <param name="maxConnections">The maximum number of connections.</param>
/// <param name="isMember">
/// Returns whether a connection belongs to a member. Called only when many connections are open.
/// </param>
internal sealed class PeerPortLimiter<T>(int maxConnections, Func<T, bool> isMember)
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
    public const int UnauthenticatedShareDivisor = 8;

    private readonly int _maxUnauthenticated = Math.Max(1, maxConnections / UnauthenticatedShareDivisor);
    private readonly Lock _lock = new();
    private readonly List<T> _connections = [];

    /// <summary>The number of admitted connections.</summary>
    public int Count
    {
        get
        {
            lock (_lock) return _connections.Count;
        }
    }

    /// <summary>Admits a new connection, and evicts one if a limit would be exceeded.</summary>
    /// <returns>
    /// The evicted connection, which may be the new one and which the caller must close; or null if there was capacity.
    /// </returns>
    public T? Admit(T connection)
    {
        lock (_lock)
        {
            T? evicted = null;
            if (_connections.Count >= maxConnections || ExceedsUnauthenticatedLimitLocked(connection))
            {
                evicted = _connections.Find(other => !isMember(other));
                evicted ??= isMember(connection) ? _connections[0] : connection;
            }

            _connections.Add(connection);
            if (evicted is not null) _connections.Remove(evicted);
            return evicted;
        }
    }

    /// <summary>
    /// Removes and returns the oldest connection that does not belong to a member, or returns null if there is none.
    /// </summary>
    public T? EvictUnauthenticated()
    {
        lock (_lock)
        {
            T? evicted = _connections.Find(other => !isMember(other));
            if (evicted is not null) _connections.Remove(evicted);
            return evicted;
        }
    }

    /// <summary>Removes a closed connection, which frees its permit.</summary>
    public void Release(T connection)
    {
        lock (_lock) _connections.Remove(connection);
    }

    /// <summary>Returns the admitted connections, oldest first.</summary>
    public T[] ToArray()
    {
        lock (_lock) return [.. _connections];
    }

    private bool ExceedsUnauthenticatedLimitLocked(T connection)
    {
        if (_connections.Count < _maxUnauthenticated || isMember(connection)) return false;
        return _connections.Count(other => !isMember(other)) >= _maxUnauthenticated;
    }
}
