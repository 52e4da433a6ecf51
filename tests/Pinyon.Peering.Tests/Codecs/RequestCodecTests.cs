using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Codecs;

public sealed class RequestCodecTests
{
    private const int Seed = 20261218;

    private static readonly PeerHeader Header = new(RingChecksum: 1, Clock: 2, IsRedirected: false, NotAfter: 3);

    [Fact]
    public void Any_request_survives_a_round_trip()
    {
        var random = new Random(Seed);
        for (int i = 0; i < 300; i++)
        {
            foreach (PeerOperation operation in Messages.Operations)
            {
                PeerRequest request = Messages.AnyRequest(random, operation);

                ProtocolError fault = RequestCodec.Read(Messages.BytesOf(request), out PeerRequest? read);

                fault.ShouldBe(ProtocolError.None, $"seed {Seed}, round {i}, {operation}");
                Messages.TextOf(read!).ShouldBe(Messages.TextOf(request), $"seed {Seed}, round {i}");
            }
        }
    }

    [Fact]
    public void A_Get_request_encodes_to_the_expected_bytes()
    {
        var header = new PeerHeader(0x0807060504030201, 0x11, IsRedirected: true, 0x22, WaitMilliseconds: 0x33)
        {
            Sender = "n1",
        };
        var request = new PeerRequest(PeerOperation.Get, "grp", header, [new PeerItem("key")]);
        string expected = string.Concat(
            "1F00",                                                      // length of the header
            "00", "01", "0102030405060708", "1100000000000000", "2200000000000000", "33000000", "00",
            "16000000",                                                  // length of the meta part
            "0300677270", "02006E31", "0000", "01000000", // group, sender, trace, number of items
            "0000", "03006B6579");                                       // fields and key of the item

        Convert.ToHexString(Messages.BytesOf(request)).ShouldBe(expected);
    }

    [Fact]
    public void Operations_keep_their_numbers_on_the_wire()
    {
        Enum.GetNames<PeerOperation>().ShouldBe(
        [
            "Get", "Load", "Set", "Delete", "Clear", "RemoveTag", "Explain", "Invalidate", "Replicate",
            "RenewReadLease", "Update", "Touch", "Scan", "ExchangeSlotStatus", "DropEntries", "Publish",
            "AcquireLoadLease", "RenewLoadLease", "ReleaseLoadLease", "SetWithLoadLease", "ReportReads", "RemovePrefix",
            "GetReport", "ReadProcedure", "WriteProcedure", "UpdateProcedure", "CountSubscribers",
            "ListSubscriptions", "WatchKeys", "ReportChanges", "ProbeMembers", "AnnounceRemoval", "ControlTransaction",
            "ConfirmReplicas", "GetTopology", "UpdateTopology", "InvalidateSlots", "PrepareRemoval", "CommitRemoval",
        ]);
        Enum.GetNames<PeerUpdateKind>().ShouldBe(["Increment", "Expire", "ExpireAndIdle", "Idle"]);
        Enum.GetNames<Condition>().ShouldBe(["Always", "IfAbsent", "IfPresent", "IfVersion", "IfNewer"]);
    }

    [Fact]
    public void The_encoder_requests_exactly_as_much_buffer_space_as_it_writes()
    {
        var random = new Random(Seed);
        foreach (PeerOperation operation in Enumerable.Repeat(Messages.Operations, 50).SelectMany(all => all))
        {
            var writer = new ExactWriter();
            RequestCodec.Write(Messages.AnyRequest(random, operation), writer);
            writer.Written.ShouldBe(writer.Requested, $"{operation}, seed {Seed}");
        }
    }

    [Fact]
    public void Fields_missing_from_a_shorter_header_read_as_zero()
    {
        PeerHeader header =
            new(ulong.MaxValue, ulong.MaxValue, IsRedirected: true, ulong.MaxValue, WaitMilliseconds: uint.MaxValue);
        byte[] bytes = Messages.BytesOf(new PeerRequest(PeerOperation.Set, "g", header, [new PeerItem("k")]));
        (int Length, PeerHeader Expected)[] cases =
        [
            (30, header),
            (26, header with { WaitMilliseconds = 0 }),
            (18, header with { WaitMilliseconds = 0, NotAfter = 0 }),
            (10, header with { WaitMilliseconds = 0, NotAfter = 0, Clock = 0 }),
            (2, new PeerHeader(0, 0, IsRedirected: true, 0)),
            (1, new PeerHeader(0, 0, IsRedirected: false, 0)),
        ];

        foreach ((int length, PeerHeader expected) in cases)
        {
            RequestCodec.Read(Damage.WithHeader(bytes, length), out PeerRequest? read).ShouldBe(ProtocolError.None);

            read!.Header.ShouldBe(expected with { Sender = "" });
            read.Operation.ShouldBe(PeerOperation.Set);
        }

        RequestCodec.Read(Damage.WithHeader(bytes, 0), out _).ShouldBe(ProtocolError.NoHeader);
    }

    [Theory]
    [InlineData(31, 0)]
    [InlineData(33, 4)]
    [InlineData(300, 4)]
    public void Header_fields_from_a_newer_version_are_skipped(int length, ushort depth)
    {
        // Only a request with a load depth has the last known field, after which a newer version's fields begin.
        PeerRequest any = Messages.AnyRequest(new Random(Seed), PeerOperation.Set);
        var request = new PeerRequest(any.Operation, any.Group, any.Header with { LoadDepth = depth }, any.Items);

        RequestCodec.Read(Damage.WithHeader(Messages.BytesOf(request), length), out PeerRequest? read)
            .ShouldBe(ProtocolError.None);

        Messages.TextOf(read!).ShouldBe(Messages.TextOf(request));
    }

    [Fact]
    public void An_unknown_operation_or_flag_is_reported_as_unsupported()
    {
        byte[] bytes = Messages.BytesOf(Of(PeerOperation.Get, new PeerItem("k")));
        int fields = bytes.Length - 5;

        foreach ((int place, byte value) in new (int, byte)[]
        {
            (2, (byte)Messages.Operations.Length), (2, 255), (3, 64), (3, 128), (fields + 1, 128),
        })
        {
            RequestCodec.Read(Damage.Put(bytes, place, value), out PeerRequest? read)
                .ShouldBe(ProtocolError.Unsupported);
            read.ShouldBeNull();
        }
    }

    [Fact]
    public void An_invalid_group_or_sender_name_causes_the_matching_protocol_error()
    {
        PeerRequest request = Of(PeerOperation.Get, new PeerItem("k"));

        Validate(request with { Group = "" }).ShouldBe(ProtocolError.BadGroup);
        Validate(request with { Group = new string('键', 255) }).ShouldBe(ProtocolError.None);
        Validate(request with { Group = new string('g', 256) }).ShouldBe(ProtocolError.BadGroup);
        Validate(request with { Header = Header with { Sender = new string('ß', 255) } })
            .ShouldBe(ProtocolError.None);
        Validate(request with { Header = Header with { Sender = new string('h', 256) } })
            .ShouldBe(ProtocolError.BadSender);
        byte[] bytes = Messages.BytesOf(request);
        RequestCodec.Read(Damage.Put(bytes, 38, 0xFF), out _)
            .ShouldBe(ProtocolError.Malformed, "the group is not UTF-8");
    }

    [Fact]
    public void Each_operation_accepts_only_its_allowed_number_of_items()
    {
        PeerItem[] two = [new("k"), new("l")];
        var expire = new PeerUpdate(PeerUpdateKind.Expire);

        foreach (PeerOperation operation in Messages.Operations)
        {
            bool takesNone = operation is PeerOperation.RenewReadLease;
            Validate(Of(operation)).ShouldBe(takesNone ? ProtocolError.None : ProtocolError.NoItems, $"{operation}");
        }

        Validate(Of(PeerOperation.Get, two)).ShouldBe(ProtocolError.None);
        Validate(Of(PeerOperation.RenewReadLease, two[0])).ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.Clear, default, default)).ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.Scan, default, default)).ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.ExchangeSlotStatus, two)).ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.DropEntries, two)).ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.ListSubscriptions, two)).ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.Update, [.. two.Select(item => item with { Update = expire })]))
            .ShouldBe(ProtocolError.TooManyItems);
        Validate(Of(PeerOperation.Get, [.. Enumerable.Repeat(two[0], 100_000)])).ShouldBe(ProtocolError.None);
        Validate(Of(PeerOperation.Get, [.. Enumerable.Repeat(two[0], 100_001)])).ShouldBe(ProtocolError.TooManyItems);
    }

    [Theory]
    [InlineData("Clear", 0, ProtocolError.None)]
    [InlineData("Clear", 1, ProtocolError.KeyTooLong)]
    [InlineData("RemoveTag", 0, ProtocolError.EmptyKey)]
    [InlineData("RemoveTag", 255, ProtocolError.None)]
    [InlineData("RemoveTag", 256, ProtocolError.BadTag)]
    [InlineData("RemovePrefix", 0, ProtocolError.EmptyKey)]
    [InlineData("RemovePrefix", 255, ProtocolError.None)]
    [InlineData("RemovePrefix", 256, ProtocolError.KeyTooLong)]
    [InlineData("Get", 0, ProtocolError.None)]
    [InlineData("Explain", 65_535, ProtocolError.None)]
    internal void A_key_must_have_a_valid_length_for_its_operation(
        string operation, int length, ProtocolError expected) =>
        Validate(Of(
            Enum.Parse<PeerOperation>(operation),
            new PeerItem(length == 0 ? default : new CacheKey(new byte[length])))).ShouldBe(expected);

    [Fact]
    public void An_invalid_item_causes_the_matching_protocol_error()
    {
        var item = new PeerItem("k");
        var tag = new ReadOnlyMemory<byte>(new byte[255]);

        JudgeSet(item with { TimeToLive = -1 }).ShouldBe(ProtocolError.BadDuration);
        JudgeSet(item with { TimeToIdle = long.MinValue }).ShouldBe(ProtocolError.BadDuration);
        JudgeSet(item with { Tags = [.. Enumerable.Repeat(tag, 16)] }).ShouldBe(ProtocolError.None);
        JudgeSet(item with { Tags = [.. Enumerable.Repeat(tag, 17)] }).ShouldBe(ProtocolError.TooManyTags);
        JudgeSet(item with { Tags = [tag, default] }).ShouldBe(ProtocolError.BadTag);
        JudgeSet(item with { ContentType = new string('a', 255) }).ShouldBe(ProtocolError.None);
        JudgeSet(item with { ContentType = new string('a', 256) }).ShouldBe(ProtocolError.Malformed);
        JudgeSet(item with { Type = EntryType.List }).ShouldBe(ProtocolError.None);
        JudgeSet(item with { Type = EntryType.File + 1 }).ShouldBe(ProtocolError.Unsupported);
        JudgeSet(item with { ContentType = "a\r\nb" }).ShouldBe(ProtocolError.Malformed);
        JudgeSet(item with { Update = new PeerUpdate(PeerUpdateKind.Expire) }).ShouldBe(ProtocolError.WrongDetail);
        JudgeSet(item with { Scan = new PeerScan(0, 1) }).ShouldBe(ProtocolError.WrongDetail);

        byte[] conditional = Messages.BytesOf(Of(PeerOperation.Set, item with { When = Condition.IfVersion }));
        RequestCodec.Read(conditional, out _).ShouldBe(ProtocolError.None);
        RequestCodec.Read(Damage.Put(conditional, conditional.Length - 1, 4), out _)
            .ShouldBe(ProtocolError.UnknownCondition);

        static ProtocolError JudgeSet(PeerItem item) => Validate(Of(PeerOperation.Set, item));
    }

    [Fact]
    public void An_invalid_entry_state_causes_the_matching_protocol_error()
    {
        JudgeState(new PeerEntryState(1)).ShouldBe(ProtocolError.None);
        JudgeState(null).ShouldBe(ProtocolError.WrongDetail);
        JudgeState(new PeerEntryState(0)).ShouldBe(ProtocolError.BadDetail);
        JudgeState(new PeerEntryState(1) { RefreshIn = -1 }).ShouldBe(ProtocolError.BadDetail);
        JudgeState(new PeerEntryState(1) { StaleIfError = -1 }).ShouldBe(ProtocolError.BadDetail);
        JudgeState(new PeerEntryState(1) { IdleRemaining = -1 }).ShouldBe(ProtocolError.BadDetail);
        JudgeState(Patched([3, 0, 0, 0, 1, 0, 0, 0, 9])).ShouldBe(ProtocolError.None);
        JudgeState(Patched([4, 0, 0, 0, 1, 0, 0, 0, 9])).ShouldBe(ProtocolError.BadDetail);
        JudgeState(Patched([0, 0, 0, 0, 2, 0, 0, 0, 9])).ShouldBe(ProtocolError.BadDetail);
        JudgeState(Patched([0, 0, 0, 255, 1, 0, 0, 0, 9])).ShouldBe(ProtocolError.BadDetail);
        JudgeState(Patched([]) with { IsRemoved = true }).ShouldBe(ProtocolError.BadDetail);
        Validate(Of(PeerOperation.ReportReads, new PeerItem("k"))).ShouldBe(ProtocolError.WrongDetail);

        static PeerEntryState Patched(byte[] ranges) =>
            new(2) { Chain = new PeerPatchChain(Length: 4, Checksum: 7, [new PeerPatch(1, 5, ranges)]) };

        static ProtocolError JudgeState(PeerEntryState? state) =>
            Validate(Of(PeerOperation.Replicate, new PeerItem("k") { State = state }));
    }

    [Fact]
    public void A_ReportReads_request_with_too_many_items_is_rejected()
    {
        var item = new PeerItem("k") { Detail = new ReadReport(1, AccessFrequency.Once, 0) };
        PeerItem[] items = [.. Enumerable.Repeat(item, PeerRequest.MaxReportedReads)];

        Validate(Of(PeerOperation.ReportReads, items)).ShouldBe(ProtocolError.None);
        Validate(Of(PeerOperation.ReportReads, [.. items, item])).ShouldNotBe(ProtocolError.None);
    }

    [Fact]
    public void An_invalid_update_causes_the_matching_protocol_error()
    {
        JudgeUpdate(new PeerUpdate(PeerUpdateKind.Increment, -1)).ShouldBe(ProtocolError.None);
        JudgeUpdate(null).ShouldBe(ProtocolError.WrongDetail);
        JudgeUpdate(new PeerUpdate((PeerUpdateKind)99)).ShouldBe(ProtocolError.BadDetail);

        static ProtocolError JudgeUpdate(PeerUpdate? update) =>
            Validate(Of(PeerOperation.Update, new PeerItem("k") { Update = update }));
    }

    [Fact]
    public void An_invalid_scan_causes_the_matching_protocol_error()
    {
        JudgeScan(new PeerScan(0, 1, new byte[512])).ShouldBe(ProtocolError.None);
        JudgeScan(null).ShouldBe(ProtocolError.WrongDetail);
        JudgeScan(new PeerScan(0, 0)).ShouldBe(ProtocolError.BadDetail);
        JudgeScan(new PeerScan(0, 1, new byte[513])).ShouldBe(ProtocolError.BadDetail);

        static ProtocolError JudgeScan(PeerScan? scan) =>
            Validate(Of(PeerOperation.Scan, new PeerItem { Scan = scan }));
    }

    [Fact]
    public void An_invalid_transaction_causes_the_matching_protocol_error()
    {
        CacheKey[] most = [.. Enumerable.Repeat(new CacheKey("k"), PeerProcedure.MaxKeys)];
        var small = new PeerProcedure(new string('p', PeerProcedure.MaxProcedureLength), ["k"]);
        var largest = new PeerProcedure("p", most);

        Judge(small, largest).ShouldBe(ProtocolError.None);
        Judge(largest, largest).ShouldBe(ProtocolError.None);
        Judge(largest, largest, small).ShouldBe(ProtocolError.TooManyItems);
        Judge(largest with { Keys = [.. most, "k"] }).ShouldBe(ProtocolError.BadDetail);
        Judge(small with { Name = "" }).ShouldBe(ProtocolError.BadDetail);
        Judge(small with { Name = small.Name + "p" }).ShouldBe(ProtocolError.BadDetail);
        Validate(Of(PeerOperation.ReadProcedure, new PeerItem("k"))).ShouldBe(ProtocolError.WrongDetail);
        Validate(Of(PeerOperation.Set, small.ToItem(default))).ShouldBe(ProtocolError.WrongDetail);

        static ProtocolError Judge(params PeerProcedure[] transactions) => Validate(Of(
            PeerOperation.UpdateProcedure,
            [.. transactions.Select(each => new PeerItem("k") { Procedure = each })]));
    }

    [Fact]
    public void Encoding_the_local_only_IfNewer_condition_throws() => Should.Throw<ArgumentOutOfRangeException>(
        () => Messages.BytesOf(Of(PeerOperation.Set, new PeerItem("k", When: Condition.IfNewer))));

    [Fact]
    public void Keys_and_values_and_tags_are_decoded_without_copying()
    {
        byte[] bytes = Messages.BytesOf(Of(
            PeerOperation.Set, new PeerItem("key", "value"u8.ToArray()) { Tags = ["tag"u8.ToArray()] }));
        RequestCodec.Read(bytes, out PeerRequest? read).ShouldBe(ProtocolError.None);
        PeerItem item = read!.Items[0];

        Array.Clear(bytes);

        item.Key.Bytes.ToArray().ShouldBe(new byte[3]);
        item.Value.ToArray().ShouldBe(new byte[5]);
        item.Tags[0].ToArray().ShouldBe(new byte[3]);
    }

    private static ProtocolError Validate(PeerRequest request)
    {
        ProtocolError fault = RequestCodec.Read(Messages.BytesOf(request), out PeerRequest? read);
        (read is null).ShouldBe(fault is not ProtocolError.None);
        return fault;
    }

    private static PeerRequest Of(PeerOperation operation, params PeerItem[] items) =>
        new(operation, "g", Header, items);

    /// <summary>A buffer writer that returns exactly the requested size.</summary>
    private sealed class ExactWriter : IBufferWriter<byte>
    {
        public int Requested { get; private set; }

        public int Written { get; private set; }

        public void Advance(int count) => Written += count;

        public Memory<byte> GetMemory(int sizeHint = 0)
        {
            Requested += sizeHint;
            return new byte[sizeHint];
        }

        public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;
    }
}
