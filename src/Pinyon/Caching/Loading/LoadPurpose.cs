namespace Pinyon.Loading;

/// <summary>The reason why a node calls its loader for keys that another member owns.</summary>
internal enum LoadPurpose
{
    /// <summary>A caller is waiting for the result.</summary>
    Read,

    /// <summary>A cached value is reloaded in the background.</summary>
    Refresh,

    /// <summary>The result is only compared with the cached value.</summary>
    Audit,
}
