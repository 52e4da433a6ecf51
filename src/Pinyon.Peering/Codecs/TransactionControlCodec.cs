using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: transaction ID u64 | action u8 | call count u32.</summary>
internal sealed class TransactionControlCodec : DetailCodec<TransactionControl>
{
    public override TransactionControl? Read(ref MessageReader message)
    {
        var control = new TransactionControl(
            message.ReadUInt64(), (TransactionAction)message.ReadByte(), message.ReadClampedInt32());
        return Enum.IsDefined(control.Action) ? control : null;
    }

    protected override void Write(TransactionControl detail, ref MessageWriter message)
    {
        message.Write(detail.Id);
        message.Write((byte)detail.Action);
        message.Write((uint)detail.CallCount);
    }
}
