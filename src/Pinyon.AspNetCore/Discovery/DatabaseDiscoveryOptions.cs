namespace Pinyon.AspNetCore.Discovery;

/// <summary>The arguments of discovery through a database.</summary>
/// <param name="table">The table.</param>
/// <param name="reasonToSkip">A phrase that says why this process must not use the table, or null.</param>
internal sealed class DatabaseDiscoveryOptions(IMemberTable table, string? reasonToSkip)
{
    private bool _isLocating;
    private bool _isCircular;

    public IMemberTable Table => table;

    public string? ReasonToSkip => reasonToSkip;

    /// <inheritdoc cref="IMemberTable.Locate"/>
    /// <remarks>
    /// The context or one of its interceptors can depend on the cache, whose creation then calls this method again.
    /// Such a context can be resolved only once the node exists, so the place of its database stays unknown.
    /// </remarks>
    public DatabaseLocation? Locate()
    {
        _isCircular = _isLocating;
        if (_isCircular) throw new InvalidOperationException("The context depends on the cache.");
        _isLocating = true;
        try
        {
            return table.Locate();
        }
        catch (Exception) when (_isCircular)
        {
            return new DatabaseLocation(Host: "");
        }
        finally
        {
            _isLocating = false;
        }
    }
}
