namespace Pinyon.Loading;

/// <summary>Limits the number of concurrent loader invocations. Further invocations wait in a FIFO queue.</summary>
internal sealed class LoadGate(int limit)
{
    private readonly Lock _lock = new();
    private readonly LinkedList<Action> _line = [];
    private int _inside;

    /// <summary>
    /// Requests a permit, and invokes the callback in <paramref name="place"/> once the permit is granted. That happens
    /// synchronously if a permit is free.
    /// </summary>
    public void Enter(LinkedListNode<Action> place)
    {
        lock (_lock)
        {
            if (_inside == limit)
            {
                _line.AddLast(place);
                return;
            }

            _inside++;
        }

        place.Value();
    }

    /// <summary>Removes a waiter from the queue.</summary>
    /// <returns>False if the waiter has already been granted a permit.</returns>
    public bool TryLeaveLine(LinkedListNode<Action> place)
    {
        lock (_lock)
        {
            if (place.List is null) return false;
            _line.Remove(place);
            return true;
        }
    }

    /// <summary>
    /// Releases a permit and passes it to the next waiter, if any. Call it exactly once per granted permit.
    /// </summary>
    public void Leave()
    {
        LinkedListNode<Action>? next;
        lock (_lock)
        {
            next = _line.First;
            if (next is null) _inside--;
            else _line.RemoveFirst();
        }

        next?.Value();
    }
}
