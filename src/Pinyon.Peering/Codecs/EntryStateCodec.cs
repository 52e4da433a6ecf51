using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: version u64 | marks u8 | refresh ms i64 | stale-if-error ms i64 | remaining idle ms i64 | known until
/// u64. Bits 3 and 4 of the marks are the access frequency.
/// </summary>
internal sealed class EntryStateCodec : DetailCodec<PeerEntryState>
{
    private const int FrequencyShift = 3;
    private const int FrequencyMask = 3;

    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Removed = 1,
        Negative = 2,
        Provisional = 4,
        ForOwner = 32,
    }

    public override PeerEntryState? Read(ref MessageReader message)
    {
        ulong version = message.ReadUInt64();
        var marks = (Marks)message.ReadByte();
        var state = new PeerEntryState(version)
        {
            IsRemoved = marks.HasFlag(Marks.Removed),
            IsNegative = marks.HasFlag(Marks.Negative),
            IsProvisional = marks.HasFlag(Marks.Provisional),
            IsForOwner = marks.HasFlag(Marks.ForOwner),
            RefreshIn = message.ReadInt64(),
            StaleIfError = message.ReadInt64(),
            IdleRemaining = message.ReadInt64(),
            KnownUntil = message.ReadUInt64(),
            Frequency = (AccessFrequency)(((int)marks >> FrequencyShift) & FrequencyMask),
        };
        bool hasNegativeDuration = (state.RefreshIn | state.StaleIfError | state.IdleRemaining) < 0;
        return version == 0 || hasNegativeDuration ? null : state;
    }

    protected override void Write(PeerEntryState detail, ref MessageWriter message)
    {
        Marks marks = (detail.IsRemoved ? Marks.Removed : Marks.None)
            | (detail.IsNegative ? Marks.Negative : Marks.None)
            | (detail.IsProvisional ? Marks.Provisional : Marks.None)
            | (detail.IsForOwner ? Marks.ForOwner : Marks.None);
        message.Write(detail.Version);
        message.Write((byte)((int)marks | ((int)detail.Frequency << FrequencyShift)));
        message.Write(detail.RefreshIn);
        message.Write(detail.StaleIfError);
        message.Write(detail.IdleRemaining);
        message.Write(detail.KnownUntil);
    }
}
