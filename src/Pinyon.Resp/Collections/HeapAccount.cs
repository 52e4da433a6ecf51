using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Collections;

/// <summary>Counts the heap memory of one open collection against the node's <see cref="CollectionBudget"/>.</summary>
internal sealed class HeapAccount
{
    private long _bytes;

    public CollectionBudget Budget { get; set; } = null!;

    /// <summary>Whether the collection has needed so much memory that this thread has entered the budget.</summary>
    public bool HasEntered { get; private set; }

    /// <summary>Counts memory before it is allocated, or releases memory if the number is negative.</summary>
    /// <exception cref="CacheException">The command needs more memory than the budget has.</exception>
    public void Add(long bytes)
    {
        _bytes += bytes;
        if (HasEntered)
        {
            Budget.Add(bytes);
        }
        else if (_bytes > Budget.UncountedBytes)
        {
            Budget.Enter();
            HasEntered = true;
            Budget.Add(_bytes);
        }
    }

    /// <summary>Releases all counted memory. Call this method on the thread that has added the memory.</summary>
    public void Clear()
    {
        if (HasEntered) Budget.Exit(_bytes);
        HasEntered = false;
        _bytes = 0;
        Budget = null!;
    }
}
