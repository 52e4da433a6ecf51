using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Codecs;

public sealed class ReplyCodecTests
{
    private const int Seed = 20261218;

    [Fact]
    public void Any_reply_survives_a_round_trip()
    {
        var random = new Random(Seed);
        for (int i = 0; i < 3000; i++)
        {
            PeerReply reply = Messages.AnyReply(random);

            ReplyCodec.Read(Messages.BytesOf(reply), out PeerReply? read)
                .ShouldBe(ProtocolError.None, $"seed {Seed}, {i}");

            Messages.TextOf(read!).ShouldBe(Messages.TextOf(reply), $"seed {Seed}, round {i}");
        }
    }

    [Fact]
    public void A_reply_with_a_value_encodes_to_the_expected_bytes()
    {
        var result = new PeerResult(PeerStatus.Found, "v"u8.ToArray(), Version: 7);
        var reply = new PeerReply(0x11, 0x22, [result], 0x33, 0x44);
        string expected = string.Concat(
            "1C00",                                                      // length of the header
            "1100000000000000", "2200000000000000", "3300000000000000", "44000000",
            "13000000", "01000000",                                      // length of the meta part, number of results
            "00", "0500", "01000000", "0700000000000000",                // status, fields, length of the value, version
            "76");

        Convert.ToHexString(Messages.BytesOf(reply)).ShouldBe(expected);
    }

    [Fact]
    public void Statuses_keep_their_numbers_on_the_wire() => Enum.GetNames<PeerStatus>().ShouldBe(
    [
        "Found", "NotFound", "Stored", "Moved", "DeadlineExceeded", "TooLarge", "NoSuchGroup", "NotSent", "LoadFailed",
        "ConditionFailed", "Busy", "TimedOut", "NotANumber", "Overflow", "RejectedByFallback", "Unchanged",
        "LoadLeaseGranted", "WrongType", "OutOfMemory", "Executed", "SeveralOwners", "NoSuchProcedure",
        "ResultTooLarge", "ProcedureFailed", "NeedsMemory", "Refused", "NotShared", "Locked", "Conflict", "Removed",
        "Updated", "Ok", "LoadOverdue", "TookTooLong", "Skipped", "UpdateRefused", "UpdatePostponed", "TryAgain",
        "NeedsTransaction", "SlotMigrating", "NeedsSequence", "LoadRunning",
    ]);

    [Theory]
    [InlineData(28, 1, 2, 3, 4)]
    [InlineData(24, 1, 2, 3, 0)]
    [InlineData(16, 1, 2, 0, 0)]
    [InlineData(0, 0, 0, 0, 0)]
    [InlineData(29, 1, 2, 3, 4)]
    [InlineData(1000, 1, 2, 3, 4)]
    public void Missing_header_fields_read_as_zero_and_extra_fields_are_skipped(
        int length, ulong ring, ulong clock, ulong lease, long leaseTime)
    {
        byte[] bytes = Messages.BytesOf(new PeerReply(1, 2, [new PeerResult(PeerStatus.Stored)], 3, 4));

        ReplyCodec.Read(Damage.WithHeader(bytes, length), out PeerReply? read).ShouldBe(ProtocolError.None);

        (read!.RingChecksum, read.Clock, read.LeaseId, read.LeaseMilliseconds)
            .ShouldBe((ring, clock, lease, leaseTime));
        read.Results.Single().Status.ShouldBe(PeerStatus.Stored);
    }

    [Fact]
    public void An_invalid_result_causes_the_matching_protocol_error()
    {
        var found = new PeerResult(PeerStatus.Found);

        Validate(found).ShouldBe(ProtocolError.None);
        Validate(found with { Status = (PeerStatus)99 }).ShouldBe(ProtocolError.UnknownStatus);
        Validate(found with { Type = EntryType.File + 1 }).ShouldBe(ProtocolError.Unsupported);
        Validate(found with { ContentType = "a\r\nb" }).ShouldBe(ProtocolError.Malformed);
        Validate(found with { TimeToLive = -1 }).ShouldBe(ProtocolError.BadDuration);
        Validate(found with { NearCacheMilliseconds = -1 }).ShouldBe(ProtocolError.BadDuration);
        Validate(found with { Metadata = new PeerEntryMetadata(-1) }).ShouldBe(ProtocolError.BadDetail);
        Validate(found with { Metadata = new PeerEntryMetadata(1, TimeToIdle: -1) })
            .ShouldBe(ProtocolError.BadDetail);
        Validate(found with { Status = PeerStatus.Moved }).ShouldBe(ProtocolError.BadOwner);
        Validate(found with { Owner = new Member("node2", "node2:1") }).ShouldBe(ProtocolError.BadOwner);
        byte[] bytes = Messages.BytesOf(new PeerReply(1, 2, [found]));
        ReplyCodec.Read(Damage.Put(bytes, bytes.Length - 1, 128), out _).ShouldBe(ProtocolError.Unsupported);
    }

    [Theory]
    [InlineData("node2", "127.0.0.1:7947", 1, ProtocolError.None)]
    [InlineData("node2", "[::1]:7947", 100, ProtocolError.None)]
    [InlineData("", "127.0.0.1:7947", 1, ProtocolError.BadOwner)]
    [InlineData(" ", "127.0.0.1:7947", 1, ProtocolError.BadOwner)]
    [InlineData("node\uFFFD", "127.0.0.1:7947", 1, ProtocolError.BadOwner)]
    [InlineData("node2", "127.0.0.1", 1, ProtocolError.BadOwner)]
    [InlineData("node2", "127.0.0.1:0", 1, ProtocolError.BadOwner)]
    [InlineData("node2", "127.0.0.1:7947", 0, ProtocolError.BadOwner)]
    [InlineData("node2", "127.0.0.1:7947", 101, ProtocolError.BadOwner)]
    internal void A_Moved_reply_must_name_a_valid_member(
        string name, string address, byte weight, ProtocolError expected)
    {
        Validate(Moved(name, address, weight)).ShouldBe(expected);
        Validate(Moved(new string('n', 256), address, 1)).ShouldBe(ProtocolError.BadOwner);
    }

    [Fact]
    public void An_invalid_scan_page_causes_a_protocol_error()
    {
        ReadOnlyMemory<byte> key = new byte[] { 97 };

        JudgePage(int.MaxValue).ShouldBe(ProtocolError.None);
        JudgePage(1L + int.MaxValue).ShouldBe(ProtocolError.BadDetail);
        JudgePage(-1).ShouldBe(ProtocolError.BadDetail);
        JudgePage(2, new byte[9], default).ShouldBe(ProtocolError.None);
        JudgePage(1, [.. Enumerable.Repeat(key, 100_000)]).ShouldBe(ProtocolError.None);
        JudgePage(1, [.. Enumerable.Repeat(key, 100_001)]).ShouldBe(ProtocolError.BadDetail);

        static ProtocolError JudgePage(long count, params ReadOnlyMemory<byte>[] keys) =>
            Validate(Messages.BytesOf(new PeerReply(
                1, 2, [new PeerResult(PeerStatus.Found) { Page = new PeerScanPage(0, count, keys) }])));
    }

    [Fact]
    public void A_reply_with_too_many_results_is_rejected()
    {
        PeerResult[] results = [.. Enumerable.Repeat(new PeerResult(PeerStatus.Found), 100_001)];

        Validate(Messages.BytesOf(new PeerReply(1, 2, results[1..]))).ShouldBe(ProtocolError.None);
        Validate(Messages.BytesOf(new PeerReply(1, 2, results))).ShouldBe(ProtocolError.TooManyItems);
    }

    private static ProtocolError Validate(PeerResult result) =>
        Validate(Messages.BytesOf(new PeerReply(1, 2, [result])));

    private static ProtocolError Validate(byte[] bytes)
    {
        ProtocolError fault = ReplyCodec.Read(bytes, out PeerReply? read);
        (read is null).ShouldBe(fault is not ProtocolError.None);
        return fault;
    }

    /// <summary>Encodes a "moved" reply by hand, so that its owner's name, address and weight can be invalid.</summary>
    private static byte[] Moved(string name, string address, byte weight)
    {
        byte[] result = [(byte)PeerStatus.Moved, 1 << 4, 0, .. Text(name), .. Text(address), weight, .. new byte[8]];
        return [0, 0, .. BitConverter.GetBytes(result.Length + 4), 1, 0, 0, 0, .. result];

        static byte[] Text(string text) =>
            [.. BitConverter.GetBytes((ushort)Encoding.UTF8.GetByteCount(text)), .. Encoding.UTF8.GetBytes(text)];
    }
}
