using System.Collections.Concurrent;

namespace Pinyon.Views;

/// <summary>
/// The connections that other members have opened to this node. A member with such a connection has not exited: it may
/// be running behind a firewall that refuses this node, or its last requests may still be unread.
/// </summary>
internal sealed class InboundConnectionTable
{
    private readonly ConcurrentDictionary<Registration, bool> _open = [];

    /// <summary>Records an open connection until the result is disposed.</summary>
    /// <param name="name">The name in the member's hello.</param>
    /// <param name="test">Writes a ping to the connection.</param>
    /// <param name="onLastClosed">Called if the connection closes, and its member has no other.</param>
    public IDisposable Add(string name, Action test, Action onLastClosed)
    {
        var registration = new Registration(this, name, test, onLastClosed);
        _open[registration] = true;
        return registration;
    }

    public bool HasAny(string name) => _open.Any(each => each.Key.Name == name);

    /// <summary>Writes to a member's connections, which closes those whose other end has vanished unnoticed.</summary>
    public void Test(string name)
    {
        foreach ((Registration connection, _) in _open)
        {
            if (connection.Name == name) connection.Test();
        }
    }

    private sealed class Registration(InboundConnectionTable table, string name, Action test, Action onLastClosed)
        : IDisposable
    {
        public string Name => name;

        public Action Test => test;

        public void Dispose()
        {
            if (table._open.TryRemove(this, out _) && !table.HasAny(name)) onLastClosed();
        }
    }
}
