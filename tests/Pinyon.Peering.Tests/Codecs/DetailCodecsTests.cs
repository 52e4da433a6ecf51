using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Codecs;

public sealed class DetailCodecsTests
{
    private const int Seed = 20261227;

    private static IEnumerable<Type> EncodedTypes => DetailCodecs.Table.Values.Select(codec => codec.DetailType);

    [Fact]
    public void Every_PeerDetail_type_has_exactly_one_codec() => EncodedTypes.ShouldBe(
        typeof(PeerDetail).Assembly.GetTypes().Where(type => !type.IsAbstract && type.IsSubclassOf(typeof(PeerDetail))),
        ignoreOrder: true);

    // The tests of round trips and of damaged messages cover only the details that the generator creates.
    [Fact]
    public void The_random_test_messages_cover_every_PeerDetail_type()
    {
        var random = new Random(Seed);
        HashSet<Type?> generated = [];
        foreach (PeerOperation operation in Enumerable.Repeat(Messages.Operations, 20).SelectMany(all => all))
        {
            generated.UnionWith(Messages.AnyRequest(random, operation).Items.Select(item => item.Detail?.GetType()));
            generated.UnionWith(Messages.AnyReply(random).Results.Select(result => result.Detail?.GetType()));
        }

        EncodedTypes.Where(type => !generated.Contains(type)).ShouldBeEmpty();
    }

    [Fact]
    public void A_detail_with_an_invalid_field_is_rejected()
    {
        Validate(PeerOperation.AcquireLoadLease, new LoadLeaseRequest { FixedDuration = -1 })
            .ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.Clear, new InvalidationRound(1, RelayMode.Never + 1)).ShouldBe(ProtocolError.BadDetail);
        var tooManyTags = new ulong[InvalidationRound.MaxFurtherTags + 1];
        Validate(PeerOperation.RemoveTag, new InvalidationRound { FurtherTags = tooManyTags })
            .ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.AnnounceRemoval, new UpcomingRemoval(1, IsPrefix: false) { FurtherTags = tooManyTags })
            .ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.PrepareRemoval, new RemovalStep(1, tooManyTags, [])).ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.CommitRemoval, new RemovalStep(1, [], [.. Enumerable.Repeat("group", 64)]))
            .ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.Publish, new ChannelScope((SubscriptionKind)4)).ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.Scan, new PeerScan(0, 1) { Type = EntryType.File + 1 })
            .ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.ReportReads, new ReadReport(0, AccessFrequency.Once, 0))
            .ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.ReportReads, new ReadReport(1, (AccessFrequency)5, 0)).ShouldBe(ProtocolError.BadDetail);
        Validate(PeerOperation.ReportReads, new ReadReport(1, AccessFrequency.Once, -1))
            .ShouldBe(ProtocolError.BadDetail);
    }

    [Fact]
    public void A_detail_that_is_missing_or_belongs_to_another_operation_is_rejected()
    {
        Validate(PeerOperation.Publish, new ChannelScope(SubscriptionKind.Channel)).ShouldBe(ProtocolError.None);
        Validate(PeerOperation.Publish, detail: null).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.WatchKeys, detail: null).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.ExchangeSlotStatus, detail: null).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.DropEntries, detail: null).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.SetWithLoadLease, new LoadLeaseRenewal(1)).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.Set, new LoadLeaseWrite(1, IsNegative: true)).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.Load, new CachedCopy(1, 0)).ShouldBe(ProtocolError.WrongDetail);
        Validate(PeerOperation.Get, new ClockRejection(1)).ShouldBe(ProtocolError.WrongDetail);
    }

    [Fact]
    public void A_slot_status_with_an_invalid_sender_is_rejected()
    {
        var message = new SlotStatusMessage(new SlotStatus(1), 2, new Member("z", "host:1"), 0);
        byte[] bytes = BytesOf(PeerOperation.ExchangeSlotStatus, message);
        int name = bytes.AsSpan().IndexOf((byte)'z');
        int port = bytes.AsSpan().IndexOf(":1"u8) + 1;
        int highByteOfWeight = port + 2;

        RequestCodec.Read(bytes, out _).ShouldBe(ProtocolError.None);
        RequestCodec.Read(Damage.Put(bytes, name, (byte)' '), out _).ShouldBe(ProtocolError.BadDetail);
        RequestCodec.Read(Damage.Put(bytes, port, (byte)'x'), out _).ShouldBe(ProtocolError.BadDetail);
        RequestCodec.Read(Damage.Put(bytes, highByteOfWeight, 255), out _).ShouldBe(ProtocolError.BadDetail);
    }

    [Theory]
    [InlineData(SlotStatusMessage.MaxIntroductions, true)]
    [InlineData(SlotStatusMessage.MaxIntroductions + 1, false)]
    public void A_slot_status_may_introduce_members_only_up_to_the_limit(int count, bool isAccepted)
    {
        var member = new Member("z", "host:1");
        var message = new SlotStatusMessage(new SlotStatus(1), 2, member, 0)
        {
            Introductions = [.. Enumerable.Repeat(member, count)],
        };

        ProtocolError error = RequestCodec.Read(BytesOf(PeerOperation.ExchangeSlotStatus, message), out _);

        error.ShouldBe(isAccepted ? ProtocolError.None : ProtocolError.BadDetail);
    }

    [Fact]
    public void An_unknown_detail_code_is_reported_as_unsupported()
    {
        byte[] bytes = BytesOf(PeerOperation.GetReport, new ReportRequest(ReportKind.Diagnosis));

        RequestCodec.Read(Damage.Put(bytes, bytes.Length - 2, 255), out _).ShouldBe(ProtocolError.Unsupported);
    }

    [Fact]
    public void An_error_message_above_the_length_limit_is_truncated()
    {
        var result = new PeerResult(PeerStatus.ProcedureFailed) { Detail = new PeerError(new string('键', 70_000)) };

        ReplyCodec.Read(Messages.BytesOf(new PeerReply(1, 2, [result])), out PeerReply? read);

        read!.Results[0].ErrorMessage.ShouldBe(new string('键', PeerError.MaxMessageLength));
    }

    private static ProtocolError Validate(PeerOperation operation, PeerDetail? detail) =>
        RequestCodec.Read(BytesOf(operation, detail), out _);

    private static byte[] BytesOf(PeerOperation operation, PeerDetail? detail)
    {
        CacheKey key = operation.GetDefinition().MinKeyLength > 0 ? new CacheKey("k") : default;
        var item = new PeerItem(key) { Detail = detail };
        return Messages.BytesOf(new PeerRequest(operation, "g", new PeerHeader(1, 2, false, 3), [item]));
    }
}
