namespace Pinyon.Peering.Port;

/// <summary>
/// Limits the number of connections on the peer port. At the limit, a new connection evicts the least valuable one:
/// connections without a member's hello go first, then those that are not from a member's address, and the oldest
/// among equals. A connection that is not from a member's address never evicts one that is.
/// </summary>
/// <param name="maxConnections">The maximum number of connections.</param>
/// <param name="isMember">
/// Returns whether a connection comes from a member's address. Called only when many connections are open.
/// </param>
/// <param name="hasHello">
/// Returns whether the client has sent a member's hello, which tells a member from other processes on its machine.
/// </param>
internal sealed class PeerPortLimiter<T>(int maxConnections, Func<T, bool> isMember, Func<T, bool> hasHello)
    where T : class
{
    /// <summary>
    /// The connection limit is divided by this number to get the lower limit for unauthenticated connections, which are
    /// those not known to come from a member. They cost as many resources as members' connections, but do nothing for
    /// the cluster.
    /// </summary>
    /// <remarks>
    /// Without TLS, a member's connection also counts as unauthenticated until the member's address is known, or if
    /// network address translation hides that address.
    /// </remarks>
    public const int UnauthenticatedShareDivisor = 8;

    private readonly int _maxUnauthenticated = Math.Max(1, maxConnections / UnauthenticatedShareDivisor);
    private readonly OrderedLock _lock = new();
    private readonly List<T> _connections = [];

    /// <summary>Admits a new connection, and evicts one if a limit would be exceeded.</summary>
    /// <returns>
    /// The evicted connection, which may be the new one and which the caller must close; or null if there was capacity.
    /// </returns>
    public T? Admit(T connection)
    {
        using (_lock.Enter())
        {
            T? evicted = null;
            if (_connections.Count >= maxConnections || ExceedsUnauthenticatedLimitLocked(connection))
            {
                evicted = FindLeastValuableLocked(includesMembers: isMember(connection)) ?? connection;
            }

            _connections.Add(connection);
            if (evicted is not null) _connections.Remove(evicted);
            return evicted;
        }
    }

    /// <summary>Removes a closed connection, so that it no longer counts against the connection limit.</summary>
    public void Release(T connection)
    {
        using (_lock.Enter()) _connections.Remove(connection);
    }

    /// <summary>Returns the admitted connections, oldest first.</summary>
    public T[] ToArray()
    {
        using (_lock.Enter()) return [.. _connections];
    }

    private T? FindLeastValuableLocked(bool includesMembers) => _connections
        .Where(connection => includesMembers || !isMember(connection))
        .MinBy(connection => (hasHello(connection), isMember(connection)));

    private bool ExceedsUnauthenticatedLimitLocked(T connection)
    {
        if (_connections.Count < _maxUnauthenticated || isMember(connection)) return false;
        return _connections.Count(other => !isMember(other)) >= _maxUnauthenticated;
    }
}
