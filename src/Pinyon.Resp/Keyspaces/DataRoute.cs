namespace Pinyon.Resp.Keyspaces;

/// <summary>The way in which a <see cref="DataCommand"/> reaches the owners of its keys.</summary>
internal enum DataRoute : byte
{
    /// <summary>As one transaction, or by snapshot execution if the keys have several owners.</summary>
    Transaction,

    /// <summary>As a typed read.</summary>
    Get,

    /// <summary>As a typed write, if <see cref="SetOptions.TryParsePlain"/> accepts the arguments.</summary>
    Set,

    /// <summary>Split by slot if necessary. The reply is an array of the values.</summary>
    MultiGet,

    /// <summary>Split by slot if necessary. The keys alternate with values.</summary>
    MultiSet,

    /// <summary>Split by slot if necessary. The reply is the number of removed entries.</summary>
    Delete,

    /// <summary>Split by slot if necessary. The reply is the sum of the slots' replies.</summary>
    Count,
}
