namespace Pinyon.Store;

/// <summary>What a read found.</summary>
internal enum ReadStatus : byte
{
    /// <summary>No entry, or an expired one; the sink was not called.</summary>
    NotFound,

    /// <summary>The sink has the whole value.</summary>
    Found,
}
