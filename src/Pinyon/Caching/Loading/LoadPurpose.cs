namespace Pinyon.Loading;

/// <summary>The reason why a node calls its loader.</summary>
internal enum LoadPurpose
{
    /// <summary>A caller is waiting for the result.</summary>
    Read,

    /// <summary>A caller is waiting for a result that must have no part in common with another caller's.</summary>
    PrivateRead,

    /// <summary>A loader of the same group is waiting for the result, and will lend its permit.</summary>
    NestedRead,

    /// <summary>A cached value is reloaded in the background.</summary>
    Refresh,

    /// <summary>The result is only compared with the cached value.</summary>
    Audit,
}
