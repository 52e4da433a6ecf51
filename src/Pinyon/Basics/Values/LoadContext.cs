namespace Pinyon;

/// <summary>Information about a load that is passed to the loader along with the key.</summary>
public sealed record LoadContext
{
    /// <summary>Creates a context, for example to call a loader in a unit test.</summary>
    public LoadContext(string groupName, bool isRefresh)
    {
        GroupName = groupName;
        IsRefresh = isRefresh;
    }

    /// <summary>The name of the group that the key belongs to.</summary>
    public string GroupName { get; }

    /// <summary>
    /// Whether this load is a background refresh (see <see cref="GroupOptions.RefreshAfter"/>). No caller waits for a
    /// refresh; the old value is served until the new value is stored.
    /// </summary>
    public bool IsRefresh { get; }

    /// <summary>
    /// The <see cref="LoadResult.Validator"/> of the cached value that this load replaces. It is null if there is none,
    /// and in a call for several keys. If the value is still current, return <see cref="LoadResult.NotModified"/>.
    /// </summary>
    public string? Validator { get; init; }

    /// <summary>Restarts the load timeout, because the origin is still sending. Null unless the group asks.</summary>
    internal Action? ReportProgress { get; init; }
}
