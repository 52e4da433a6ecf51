namespace Pinyon.Resp.Connections;

/// <summary>
/// Orders the connections that need buffer memory to receive a command. Only the first one asks the budget, so that no
/// connection starves, and a release of memory wakes one connection instead of all.
/// </summary>
internal sealed class InputQueue
{
    private readonly OrderedLock _lock = new();
    private readonly LinkedList<RespConnection> _connections = [];

    /// <summary>The number of connections that have left from the front, which shows that the queue moves.</summary>
    public long Departures { get; private set; }

    /// <summary>Appends a connection unless it is queued, and returns whether it is the first.</summary>
    public bool Join(LinkedListNode<RespConnection> place)
    {
        using (_lock.Enter())
        {
            if (place.List is null) _connections.AddLast(place);
            return _connections.First == place;
        }
    }

    /// <summary>Removes a queued connection. If it was the first, wakes the next one.</summary>
    public void Leave(LinkedListNode<RespConnection> place)
    {
        using (_lock.Enter())
        {
            if (_connections.First == place)
            {
                Departures++;
                place.Next?.Value.Wake();
            }

            _connections.Remove(place);
        }
    }
}
