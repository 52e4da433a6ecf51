namespace Pinyon.Store;

/// <summary>
/// Receives the entries that a store scan visits. The sink is called with no lock held, so it may call the store.
/// </summary>
internal interface IScanSink
{
    /// <summary>Processes one entry of a scan. A scan may visit the same entry more than once.</summary>
    /// <param name="entry">A recent snapshot of the entry's key and metadata. Valid only during this call.</param>
    void Visit(scoped in VisitedEntry entry);
}
