using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: replaced version u64 | replaces any version u8 | accepts negative entry u8 | does not wait u8 | only
/// waits u8 | fixed duration ms i64.
/// </summary>
internal sealed class LoadLeaseRequestCodec : DetailCodec<LoadLeaseRequest>
{
    public override LoadLeaseRequest? Read(ref MessageReader message)
    {
        var request = new LoadLeaseRequest
        {
            ReplacedVersion = message.ReadUInt64(),
            ReplacesAnyVersion = message.ReadBoolean(),
            AcceptsNegativeEntry = message.ReadBoolean(),
            DoesNotWait = message.ReadBoolean(),
            OnlyWaits = message.ReadBoolean(),
            FixedDuration = message.ReadInt64(),
        };
        return request.FixedDuration < 0 ? null : request;
    }

    protected override void Write(LoadLeaseRequest detail, ref MessageWriter message)
    {
        message.Write(detail.ReplacedVersion);
        message.Write(detail.ReplacesAnyVersion);
        message.Write(detail.AcceptsNegativeEntry);
        message.Write(detail.DoesNotWait);
        message.Write(detail.OnlyWaits);
        message.Write(detail.FixedDuration);
    }
}
