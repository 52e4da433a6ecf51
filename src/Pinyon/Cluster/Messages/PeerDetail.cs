namespace Pinyon.Messages;

/// <summary>
/// The base type for operation-specific data of a <see cref="PeerItem"/> or <see cref="PeerResult"/>. All such data
/// shares one reference field, which keeps those structs small.
/// </summary>
/// <remarks>
/// The decoder guarantees that an item has a detail that its <see cref="OperationDefinition"/> allows. The recipient of
/// a result must check the type of the result's detail itself.
/// </remarks>
internal abstract record PeerDetail
{
    /// <summary>The size in bytes of the detail's variable-length data, which counts toward size limits.</summary>
    public virtual long Bytes => 0;
}
