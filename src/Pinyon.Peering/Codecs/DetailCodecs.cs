using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>The table of the codecs for the <see cref="PeerDetail"/> of an item or a result.</summary>
internal static class DetailCodecs
{
    // Wire format of a detail: code u8 | the fields that its codec writes

    /// <summary>The codec for each code. The codes are part of the wire format.</summary>
    public static readonly Dictionary<int, DetailCodec> Table = new()
    {
        // Details of items.
        [1] = new EntryStateCodec(),
        [2] = new UpdateCodec(),
        [3] = new ScanCodec(),
        [4] = new ReadOptionsCodec(),
        [5] = new ProcedureCodec(),
        [6] = new CachedCopyCodec(),
        [7] = new InvalidationRoundCodec(),
        [8] = new LoadLeaseRequestCodec(),
        [9] = new LoadLeaseRenewalCodec(),
        [10] = new LoadLeaseReleaseCodec(),
        [11] = new LoadLeaseWriteCodec(),
        [12] = new ChannelScopeCodec(),
        [13] = new KeyWatchCodec(),
        [14] = new WatchLeaseRenewalCodec(),
        [15] = new ChangeReportCodec(),
        [16] = new ReadReportCodec(),
        [17] = new ReportRequestCodec(),
        [18] = new TransactionControlCodec(),
        [19] = new ComputationStartCodec(),
        [21] = new SoftPurgeCodec(),
        [32] = new SlotStatusCodec(),
        [33] = new ForgottenRemovalsCodec(),
        [34] = new UpcomingRemovalCodec(),
        [35] = new TopologyCodec(),
        [36] = new SlotInvalidationCodec(),
        [37] = new RemovalStepCodec(),

        // Details of results.
        [64] = new EntryMetadataCodec(),
        [65] = new ScanPageCodec(),
        [66] = new FallbackRedirectCodec(),
        [67] = new ClockRejectionCodec(),
        [68] = new ErrorCodec(),
        [69] = new KeyUsageCodec(),
        [70] = new ProcedureSizeCodec(),
        [71] = new LoadLeaseGrantCodec(),
        [72] = new SubscriberCountCodec(),
        [73] = new NameListCodec(),
        [74] = new WatchLeaseGrantCodec(),
        [75] = new EntryTagsCodec(),
        [76] = new ReplicaConfirmationCodec(),
        [77] = new RunningLoadCodec(),
    };

    // Frozen dictionaries with these keys are not precompiled, and would delay the first connection.
    private static readonly Dictionary<nint, Row> RowsByTypeHandle =
        Table.ToDictionary(row => row.Value.DetailType.TypeHandle.Value, row => new Row((byte)row.Key, row.Value));

    /// <summary>Returns the encoded size of a detail in bytes, or zero for null.</summary>
    public static int SizeOf(PeerDetail? detail)
    {
        if (detail is null) return 0;
        var counter = MessageWriter.CreateCounter();
        Write(detail, ref counter);
        return counter.Length;
    }

    public static void Write(PeerDetail detail, ref MessageWriter message)
    {
        (byte code, DetailCodec codec) = RowsByTypeHandle[Type.GetTypeHandle(detail).Value];
        message.Write(code);
        codec.WriteDetail(detail, ref message);
    }

    /// <summary>Decodes and validates a detail. Returns <see cref="ProtocolError.None"/> on success.</summary>
    public static ProtocolError Read(ref MessageReader message, out PeerDetail? detail)
    {
        detail = null;
        if (!Table.TryGetValue(message.ReadByte(), out DetailCodec? codec)) return ProtocolError.Unsupported;
        detail = codec.Read(ref message);
        return detail is null ? ProtocolError.BadDetail : ProtocolError.None;
    }

    private sealed record Row(byte Code, DetailCodec Codec);
}
