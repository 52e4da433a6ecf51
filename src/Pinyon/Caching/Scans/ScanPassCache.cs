namespace Pinyon.Scans;

/// <summary>
/// Remembers the latest scan passes of all groups, so that this node can resolve a cursor without asking every member.
/// This class is thread-safe.
/// </summary>
internal sealed class ScanPassCache
{
    /// <summary>The maximum number of passes, of up to 4 KB each. A stable cluster has two per member.</summary>
    public const int Capacity = 512;

    private readonly OrderedLock _lock = new();
    private readonly OrderedDictionary<uint, ScanPass> _passes = [];

    public ScanPass? Find(uint id)
    {
        using (_lock.Enter()) return _passes.GetValueOrDefault(id);
    }

    /// <summary>Stores a pass, and returns its ID.</summary>
    public uint Add(ScanPass pass)
    {
        uint id = pass.ComputeId();
        using (_lock.Enter())
        {
            _passes[id] = pass;
            if (_passes.Count > Capacity) _passes.RemoveAt(0);
        }

        return id;
    }
}
