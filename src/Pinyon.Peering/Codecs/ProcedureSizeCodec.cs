using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Wire format: length u32.</summary>
internal sealed class ProcedureSizeCodec : DetailCodec<ProcedureSize>
{
    public override ProcedureSize? Read(ref MessageReader message) => new(message.ReadClampedInt32());

    protected override void Write(ProcedureSize detail, ref MessageWriter message) =>
        message.Write((uint)detail.Length);
}
