using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Wire format: version u64 | marks u8 | refresh ms i64 | stale-if-error ms i64 | remaining idle ms i64 | known until
/// u64 | access frequency u8. With the mark for patches, these fields follow: value length u32 | checksum u64 |
/// count u32 | for each patch: base version u64 | base checksum u64 | length u32 | ranges.
/// With the mark for a validator, the validator precedes those fields: length u16 | ASCII. With the mark for a load
/// state, these follow the validator: origin stamp u64 | ETag version u64 | stale-while-revalidate ms i64 | expired u8
/// | purged u8.
/// </summary>
internal sealed class EntryStateCodec : DetailCodec<PeerEntryState>
{
    [Flags]
    private enum Marks : byte
    {
        None = 0,
        Removed = 1,
        Negative = 2,
        Provisional = 4,
        ForOwner = 8,
        Patches = 16,
        Validator = 32,

        /// <summary>The marks above.</summary>
        All = 63,
        Dropped = 64,
        LoadState = 128,
    }

    public override PeerEntryState? Read(ref MessageReader message)
    {
        ulong version = message.ReadUInt64();
        var marks = (Marks)message.ReadByte();
        var state = new PeerEntryState(version)
        {
            IsRemoved = marks.HasFlag(Marks.Removed),
            IsDropped = marks.HasFlag(Marks.Dropped),
            IsNegative = marks.HasFlag(Marks.Negative),
            IsProvisional = marks.HasFlag(Marks.Provisional),
            IsForOwner = marks.HasFlag(Marks.ForOwner),
            RefreshIn = message.ReadInt64(),
            StaleIfError = message.ReadInt64(),
            IdleRemaining = message.ReadInt64(),
            KnownUntil = message.ReadUInt64(),
            Frequency = (AccessFrequency)message.ReadByte(),
            Validator = marks.HasFlag(Marks.Validator) ? message.ReadText() : null,
            Load = marks.HasFlag(Marks.LoadState) ? ReadLoadState(ref message) : default,
        };
        bool hasNegativeDuration =
            (state.RefreshIn | state.StaleIfError | state.IdleRemaining | state.Load.StaleWhileRevalidate) < 0;
        if (version == 0 || hasNegativeDuration || state.Frequency > AccessFrequency.Repeatedly) return null;
        if (state.Validator is { } validator && !LoadResult.IsValidValidator(validator)) return null;
        if (!marks.HasFlag(Marks.Patches)) return state;
        return !state.IsRemoved && ReadChain(ref message) is { } chain ? state with { Chain = chain } : null;
    }

    protected override void Write(PeerEntryState detail, ref MessageWriter message)
    {
        Marks marks = (detail.IsRemoved ? Marks.Removed : Marks.None)
            | (detail.IsDropped ? Marks.Dropped : Marks.None)
            | (detail.IsNegative ? Marks.Negative : Marks.None)
            | (detail.IsProvisional ? Marks.Provisional : Marks.None)
            | (detail.IsForOwner ? Marks.ForOwner : Marks.None)
            | (detail.Validator is null ? Marks.None : Marks.Validator)
            | (detail.Load == default ? Marks.None : Marks.LoadState)
            | (detail.Chain is null ? Marks.None : Marks.Patches);
        message.Write(detail.Version);
        message.Write((byte)marks);
        message.Write(detail.RefreshIn);
        message.Write(detail.StaleIfError);
        message.Write(detail.IdleRemaining);
        message.Write(detail.KnownUntil);
        message.Write((byte)detail.Frequency);
        if (detail.Validator is { } validator) message.Write(validator);
        if (detail.Load != default) WriteLoadState(detail.Load, ref message);
        if (detail.Chain is { } chain) WriteChain(chain, ref message);
    }

    private static PeerLoadState ReadLoadState(ref MessageReader message) => new(
        OriginStamp: message.ReadUInt64(),
        ETagVersion: message.ReadUInt64(),
        StaleWhileRevalidate: message.ReadInt64(),
        IsExpired: message.ReadBoolean(),
        IsPurged: message.ReadBoolean());

    private static void WriteLoadState(PeerLoadState load, ref MessageWriter message)
    {
        message.Write(load.OriginStamp);
        message.Write(load.ETagVersion);
        message.Write(load.StaleWhileRevalidate);
        message.Write(load.IsExpired);
        message.Write(load.IsPurged);
    }

    private static PeerPatchChain? ReadChain(ref MessageReader message)
    {
        const int MaxCount = PeerPatchChain.MaxBytes / PeerPatch.HeaderBytes;
        int length = message.ReadClampedInt32();
        ulong checksum = message.ReadUInt64();
        if (message.ReadCount(MaxCount, PeerPatch.HeaderBytes, out int count) is not ProtocolError.None) return null;

        var patches = new PeerPatch[count];
        for (int i = 0; i < count; i++)
        {
            ulong baseVersion = message.ReadUInt64();
            ulong baseChecksum = message.ReadUInt64();
            ReadOnlyMemory<byte> ranges = message.ReadBytes(message.ReadClampedInt32());
            if (!new PatchRanges(ranges.Span).AreWithin(length)) return null;
            patches[i] = new PeerPatch(baseVersion, baseChecksum, ranges);
        }

        var chain = new PeerPatchChain(length, checksum, patches);
        return chain.Bytes <= PeerPatchChain.MaxBytes ? chain : null;
    }

    private static void WriteChain(PeerPatchChain chain, ref MessageWriter message)
    {
        message.Write((uint)chain.Length);
        message.Write(chain.Checksum);
        message.Write((uint)chain.Patches.Length);
        foreach (PeerPatch patch in chain.Patches)
        {
            message.Write(patch.BaseVersion);
            message.Write(patch.BaseChecksum);
            message.Write((uint)patch.Ranges.Length);
            message.Write(patch.Ranges.Span);
        }
    }
}

/// <summary>Wire format: version u64 | access frequency u8 | remaining idle ms i64.</summary>
internal sealed class ReadReportCodec : DetailCodec<ReadReport>
{
    public override ReadReport? Read(ref MessageReader message)
    {
        var report = new ReadReport(message.ReadUInt64(), (AccessFrequency)message.ReadByte(), message.ReadInt64());
        return report is { Version: > 0, IdleRemaining: >= 0 } && Enum.IsDefined(report.Frequency) ? report : null;
    }

    protected override void Write(ReadReport detail, ref MessageWriter message)
    {
        message.Write(detail.Version);
        message.Write((byte)detail.Frequency);
        message.Write(detail.IdleRemaining);
    }
}

/// <summary>Wire format: slots u32 | replicas u32 | milliseconds since a loss i64.</summary>
internal sealed class ReplicaConfirmationCodec : DetailCodec<ReplicaConfirmation>
{
    public override ReplicaConfirmation? Read(ref MessageReader message) =>
        new(message.ReadClampedInt32(), message.ReadClampedInt32(), message.ReadInt64());

    protected override void Write(ReplicaConfirmation detail, ref MessageWriter message)
    {
        message.Write((uint)detail.Slots);
        message.Write((uint)detail.Replicas);
        message.Write((ulong)detail.MillisecondsSinceLoss);
    }
}
