using System.Buffers;
using System.Runtime.InteropServices;
using Pinyon.Entries;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Transfers;
using Pinyon.Procedures;
using Pinyon.Reports;
using Pinyon.Values;
using RandomMessages = Pinyon.Peering.Tests.Codecs.Messages;

namespace Pinyon.Fuzz;

/// <summary>
/// Checks that decoding a peer's bytes never throws and allocates little, that a decoded message can be sent on, and
/// that <see cref="FrameReader"/> finds the same frames wherever its input is split.
/// </summary>
/// <remarks><code>input = kind:u8 byte*</code></remarks>
internal sealed class PeerTarget : IFuzzTarget
{
    private const int FixedAllocation = 32 << 10;

    /// <summary>The length of the value that follows a streamed request or reply.</summary>
    private const int StreamedLength = 100;

    private readonly UnixClock _clock = new(new MonotonicTime(TimeProvider.System), TimeProvider.System);
    private readonly Lazy<PinyonNode> _owner = new(() => new(new PinyonNodeOptions { Name = "a" }));

    private enum Kind : byte
    {
        Connection,
        Request,
        Reply,
        StreamedRequest,
        StreamedReply,
        Watermarks,
        Announcement,
        Gossip,
        TransferStart,
        Snapshots,
        Report,
        FrameResults,
    }

    public string[] Assemblies => ["Pinyon", "Pinyon.Peering"];

    public IEnumerable<byte[]> CreateSeeds()
    {
        var random = new Random(1);
        foreach (PeerOperation operation in RandomMessages.Operations)
        {
            yield return Seed(Kind.Request, RandomMessages.BytesOf(RandomMessages.AnyRequest(random, operation)));
            yield return Seed(Kind.Reply, RandomMessages.BytesOf(RandomMessages.AnyReply(random)));
        }

        byte[] value = new byte[StreamedLength];
        var set = new PeerRequest(PeerOperation.Set, "group", new PeerHeader(1, 2, false, 3), [new("key", value)]);
        yield return Seed(Kind.StreamedRequest, RandomMessages.BytesOf(set)[..^StreamedLength]);
        foreach (PeerOperation operation in RandomMessages.Operations.Where(SharedFrame.Supports))
        {
            var frame = new ByteWriter();
            PeerProcedure? call = operation.IsProcedure() ? new("resp2", [default]) : null;
            for (int i = 0; i < 3; i++) SharedFrame.Write("key"u8, value.AsSpan(0, i), i, call, i != 1, frame);
            PeerItem[] items = [new(default, frame.WrittenMemory) { Procedure = call }];
            var request = new PeerRequest(operation, "default", set.Header with { IsSharedFrame = true }, items);
            yield return Seed(Kind.Request, RandomMessages.BytesOf(request));
        }

        FrameResult[] results = [new() { Status = PeerStatus.Found, ValueLength = 1, ContentTypeLength = 3 }, default];
        yield return Seed(Kind.FrameResults, [2, .. MemoryMarshal.AsBytes(results.AsSpan()), .. "xa/b"u8]);
        var found = new PeerReply(1, 2, [new PeerResult(PeerStatus.Ok, value)]);
        yield return Seed(Kind.StreamedReply, RandomMessages.BytesOf(found)[..^StreamedLength]);
        yield return Seed(Kind.TransferStart, Encode(new TransferStart(value, 1000, 10), TransferStart.Write));

        var watermarks = new GroupWatermarks("group", 1, 2, [new(3, 4)]) { Prefixes = [new([5], 6)] };
        yield return Seed(Kind.Watermarks, Encode(watermarks, WatermarksCodec.Write));
        var groups = new Dictionary<string, GroupDefinition>(StringComparer.Ordinal) { ["group"] = new(true, [1, 2]) };
        yield return Seed(Kind.Announcement, Encode(new GroupAnnouncement("a", 1, 2, groups), AnnouncementCodec.Write));

        var address = new HostPort("10.0.0.1", 7946);
        yield return Seed(Kind.Gossip, GossipCodec.Write(new GossipMessage(GossipMessageType.PingRequest)
        {
            From = new GossipPeer(address, "a", 1),
            SeedHashes = [2],
            Rumors = [new Rumor(new Member("b", "[::1]:80") { Zone = "east" }, 3, "a")],
        }));

        var entry = new EntryMetadata(StreamedLength, 1, new EntryAttributes { ContentType = "a/b" });
        KeySnapshot[] snapshots = [new("a"), new("b") { Entry = entry, Value = value }];
        yield return Seed(Kind.Snapshots, SnapshotCodec.Encode(snapshots, _clock, false).ToArray());
        yield return Seed(Kind.Report, CreateReport());

        var hello = new HelloMessage(new PeerHello("a", 1, 2), "reason")
        {
            ListedAddresses = [3],
            SenderAddress = address,
            KnownAddresses = [address],
        };
        foreach (int length in (int[])[10, 20_000, 140_000])
        {
            byte[] frames = [.. Frame(FrameType.Data, 30), .. Frame(FrameType.Groups, length), .. Frame(default, 0)];
            yield return Seed(Kind.Connection, [.. hello.ToBytes(), .. frames]);
        }
    }

    public void Run(byte[] input)
    {
        if (input is not [var first, .. var bytes]) return;
        var kind = (Kind)first;
        if (kind is Kind.Connection)
        {
            var random = new Random(bytes.Length);
            byte[] split = Receive(bytes, () => 1 + random.Next(1 + (bytes.Length / 8)));
            Check.That(Receive(bytes, () => bytes.Length).SequenceEqual(split));
        }

        object? message = null;
        Check.AllocatesLittle(FixedAllocation, bytes.Length, () => message = Decode(kind, bytes));
        if (message is PeerRequest { Header.IsSharedFrame: true } shared) Execute(shared);
        if (kind is Kind.StreamedRequest or Kind.StreamedReply || Encode(message) is not { } encoded) return;
        Check.That(Encode(Decode(kind, encoded))?.SequenceEqual(encoded) is true);
    }

    private static byte[] Seed(Kind kind, byte[] bytes) => [(byte)kind, .. bytes];

    private static byte[] Frame(FrameType type, int length)
    {
        byte[] frame = new byte[FrameHeader.HeaderLength + length];
        new FrameHeader((uint)length, RequestId: 1, type).Write(frame);
        return frame;
    }

    private static byte[] CreateReport()
    {
        using var node = new PinyonNode(new PinyonNodeOptions { Name = "a" });
        ClusterReport cluster = node.Api.Reports.CollectObservationsAsync(CancellationToken.None).Result;
        return ReportCodec.Encode(cluster.Members[0].Report!);
    }

    // Returns the hello message, the content of the frames, and the status with which the input ends.
    private static byte[] Receive(ReadOnlySpan<byte> bytes, Func<int> getPieceLength)
    {
        var reader = new FrameReader();
        var received = new ArrayBufferWriter<byte>();
        HelloMessage? hello = null;
        FrameReadStatus status = FrameReadStatus.NeedMoreData;
        while (status is FrameReadStatus.NeedMoreData && !bytes.IsEmpty)
        {
            Span<byte> buffer = reader.ReceiveBuffer.Span;
            Check.That(!buffer.IsEmpty);
            int count = Math.Min(getPieceLength(), Math.Min(buffer.Length, bytes.Length));
            bytes[..count].CopyTo(buffer);
            bytes = bytes[count..];
            reader.Advance(count);
            status = hello is null ? reader.ReadHello(out hello) : FrameReadStatus.Complete;
            while (status is FrameReadStatus.Complete)
            {
                status = reader.Read(out FrameHeader frame, out ReadOnlyMemory<byte> message);
                received.Write(message.Span);

                // The number of parts in which a data frame is returned depends on the pieces.
                if (status is FrameReadStatus.Complete && frame.Type is not FrameType.Data)
                {
                    received.Write([(byte)frame.Type, (byte)frame.RequestId]);
                }
            }
        }

        reader.Release();
        return [.. hello?.ToBytes() ?? [], .. received.WrittenSpan, (byte)status];
    }

    private static byte[] Encode<T>(T message, Action<T, IBufferWriter<byte>> write)
    {
        var writer = new ArrayBufferWriter<byte>();
        write(message, writer);
        return writer.WrittenSpan.ToArray();
    }

    // Returns null for the messages whose encoding shortens texts or depends on the time.
    private static byte[]? Encode(object? message) => message switch
    {
        PeerRequest request => Encode(request, RequestCodec.Write),
        PeerReply reply => Encode(reply, ReplyCodec.Write),
        GroupWatermarks watermarks => Encode(watermarks, WatermarksCodec.Write),
        GroupAnnouncement announcement => Encode(announcement, AnnouncementCodec.Write),
        GossipMessage gossip => GossipCodec.Write(gossip),
        TransferStart start => Encode(start, TransferStart.Write),
        MemberReport report => ReportCodec.Encode(report),
        _ => null,
    };

    private static List<PeerResult>? ReadResults(ReadOnlySpan<byte> reply, int count)
    {
        if (!FrameResult.TrySplit(reply, count, out var results, out ReadOnlySpan<byte> values)) return null;
        byte[] bytes = values.ToArray();
        List<PeerResult> read = [];
        for (int i = 0, start = 0; i < count; start += results[i++].Length) read.Add(results[i].ToResult(bytes, start));
        return read;
    }

    // An owner must either answer or detach each item of a valid frame.
    private void Execute(PeerRequest frame)
    {
        int count = 0;
        int detached = 0;
        for (var reader = new SharedFrame(frame.Items[0].Value); reader.MoveNext();) count++;
        frame.Detach = (_, request) => detached += request.Items.Length;
        PeerResult reply = _owner.Value.GetGroup("default").Router.LocalGroup.Executor
            .ExecuteAsync(frame, CancellationToken.None).AsTask().Result[0];
        Check.That(ReadResults(reply.Value.Span, count)?.Count(each => each.Status is PeerStatus.NotSent) == detached);
    }

    // Returns null if the message is invalid.
    private object? Decode(Kind kind, byte[] bytes)
    {
        ValueStream? payload = kind is Kind.StreamedRequest or Kind.StreamedReply ? new UnreadValue() : null;
        switch (kind)
        {
            case Kind.Connection:
                HelloMessage.Read(bytes, out HelloMessage? hello, out _);
                return hello;
            case Kind.Request or Kind.StreamedRequest:
                RequestCodec.TryReadHeader(bytes, out _, out _);
                RequestCodec.Read(bytes, payload, out PeerRequest? request);
                return request;
            case Kind.Reply or Kind.StreamedReply:
                ReplyCodec.Read(bytes, payload, out PeerReply? reply);
                return reply;
            case Kind.Watermarks:
                WatermarksCodec.Read(bytes, out GroupWatermarks? watermarks);
                return watermarks;
            case Kind.Announcement:
                AnnouncementCodec.Read(bytes, out GroupAnnouncement? announcement);
                return announcement;
            case Kind.Gossip:
                GossipCodec.Read(bytes, out GossipMessage? gossip);
                return gossip;
            case Kind.TransferStart:
                return TransferStart.TryRead(bytes, out TransferStart start) ? start : null;
            case Kind.Snapshots:
                return SnapshotCodec.TryDecode(bytes, _clock, out KeySnapshot[]? snapshots) ? snapshots : null;
            case Kind.Report:
                return ReportCodec.Decode(bytes);
            case Kind.FrameResults when bytes is [var count, .. var rest]:
                return ReadResults(rest, count);
            default:
                return null;
        }
    }

    private sealed class UnreadValue() : ValueStream(StreamedLength)
    {
        protected override ValueTask<int> ReadNextAsync(
            Memory<byte> destination, CancellationToken cancellationToken) =>
            throw new NotSupportedException("A decoder must not read a streamed value.");
    }
}
