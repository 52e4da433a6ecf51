namespace Pinyon.Messages;

/// <summary>Starts or renews the sender's watch lease, under which the receiver reports changes of its keys.</summary>
/// <param name="Prefixes">All key prefixes that the sender watches.</param>
internal sealed record WatchLeaseRenewal(NameList Prefixes) : PeerDetail
{
    public override long Bytes => Prefixes.Bytes;
}
