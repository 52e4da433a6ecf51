using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Shares one connection among the concurrent requests to a member that is not in this node's view. The connection is
/// closed after the last of those requests. This class is thread-safe.
/// </summary>
internal sealed class TemporaryConnectionTable(ViewPublisher views)
{
    private readonly OrderedLock _lock = new();
    private readonly Dictionary<Member, (IPeer Peer, int Users)> _connections = [];

    /// <summary>Returns the connection to a member. Call <see cref="Release"/> when the request has ended.</summary>
    public IPeer Acquire(Member member)
    {
        using (_lock.Enter())
        {
            if (!_connections.TryGetValue(member, out var connection)) connection.Peer = views.Connect(member);
            _connections[member] = connection with { Users = connection.Users + 1 };
            return connection.Peer;
        }
    }

    public void Release(Member member)
    {
        (IPeer Peer, int Users) connection;
        using (_lock.Enter())
        {
            _connections.Remove(member, out connection);
            if (--connection.Users > 0) _connections[member] = connection;
        }

        if (connection.Users == 0) connection.Peer.Dispose();
    }
}
