namespace Pinyon.Messages;

/// <summary>Lets a get or a load ask for less than the whole value, or for a load of its own.</summary>
/// <remarks>
/// A result that lacks some of the value has the value's whole length in its <see cref="PeerResult.Metadata"/>. The
/// missing bytes are always those at the start; see <see cref="PeerResult.OmittedLength"/>.
/// </remarks>
/// <param name="Start">
/// The position of the first byte that the sender needs. The receiver may still return all of a small value.
/// </param>
/// <param name="MaxLength">The length of the longest value to return. A longer value is omitted completely.</param>
internal sealed record PeerReadOptions(Index Start = default, int MaxLength = int.MaxValue) : PeerDetail
{
    public bool HasMaxLength => MaxLength != int.MaxValue;

    /// <summary>Whether the request must not wait for another caller's load of the key.</summary>
    public bool IsPrivate { get; init; }
}
