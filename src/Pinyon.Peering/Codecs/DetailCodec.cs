using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Encodes and decodes one type of <see cref="PeerDetail"/>.</summary>
/// <remarks>Every codec has a row in <see cref="DetailCodecs"/>, which assigns its code.</remarks>
internal abstract class DetailCodec(Type detailType)
{
    public Type DetailType => detailType;

    public abstract void WriteDetail(PeerDetail detail, ref MessageWriter message);

    /// <summary>Decodes and validates a detail, and returns null if a field has an invalid value.</summary>
    /// <remarks>The caller checks <see cref="MessageReader.IsMalformed"/> for a truncated message.</remarks>
    public abstract PeerDetail? Read(ref MessageReader message);
}

/// <inheritdoc/>
internal abstract class DetailCodec<T>() : DetailCodec(typeof(T))
    where T : PeerDetail
{
    public sealed override void WriteDetail(PeerDetail detail, ref MessageWriter message) =>
        Write((T)detail, ref message);

    protected abstract void Write(T detail, ref MessageWriter message);
}
