using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <inheritdoc/>
internal abstract class DetailCodec<T>() : DetailCodec(typeof(T))
    where T : PeerDetail
{
    public sealed override void WriteDetail(PeerDetail detail, ref MessageWriter message) =>
        Write((T)detail, ref message);

    protected abstract void Write(T detail, ref MessageWriter message);
}
