using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: length u32.</summary>
internal sealed class TransactionSizeCodec : DetailCodec<TransactionSize>
{
    public override TransactionSize? Read(ref MessageReader message) => new(message.ReadClampedInt32());

    protected override void Write(TransactionSize detail, ref MessageWriter message) =>
        message.Write((uint)detail.Length);
}
