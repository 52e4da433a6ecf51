using System.Buffers;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Configuration;
using Pinyon.Context;
using Pinyon.Entries;
using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Transfers;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.Values;
using RandomMessages = Pinyon.Peering.Tests.Codecs.Messages;

namespace Pinyon.Peering.Tests.Protocol;

/// <summary>One codec of the peer protocol, with sample messages that together use all of its fields.</summary>
/// <param name="Name">The first word of the approved lines.</param>
/// <param name="Decode">Returns the message, or null if the bytes are invalid.</param>
/// <param name="Encode">Returns the bytes of a message.</param>
/// <param name="Samples">The candidates, from which the shortest ones are approved.</param>
internal sealed record MessageKind(
    string Name, Func<byte[], object?> Decode, Func<object, byte[]> Encode, IEnumerable<object> Samples)
{
    private static readonly UnixClock Clock = CreateClock();

    public static MessageKind[] All =>
    [
        Create<HelloMessage>(
            "hello",
            bytes =>
                HelloMessage.Read(bytes, out HelloMessage? hello, out _) is FrameReadStatus.Complete ? hello : null,
            (hello, writer) => writer.Write(hello.ToBytes()),
            [Hello, Hello with { ListsOtherMembers = false }, Hello with { HasClientRole = false }]),
        Create<object>(
            "frame",
            bytes => FrameHeader.Read(bytes),
            (header, writer) =>
            {
                ((FrameHeader)header).Write(writer.GetSpan(FrameHeader.HeaderLength));
                writer.Advance(FrameHeader.HeaderLength);
            },
            Enum.GetValues<FrameType>().Select(type => (object)new FrameHeader(1, 2, type))),
        Create<object>(
            "transfer",
            bytes => TransferStart.TryRead(bytes, out TransferStart start) ? start : null,
            (start, writer) => TransferStart.Write((TransferStart)start, writer),
            [new TransferStart(new byte[] { 1 }, BodyLength: 3, EarlyBytes: 2)]),
        Create<GroupAnnouncement>(
            "groups",
            bytes => AnnouncementCodec.Read(bytes, out GroupAnnouncement? read) is ProtocolError.None ? read : null,
            AnnouncementCodec.Write,
            [Announcement]),
        Create<GroupWatermarks>(
            "watermarks",
            bytes => WatermarksCodec.Read(bytes, out GroupWatermarks? read) is ProtocolError.None ? read : null,
            WatermarksCodec.Write,
            [new("g", 1, 2, [new(3, 4)]) { Prefixes = [new([5], 6)] }]),
        Create<GossipMessage>(
            "gossip",
            bytes => GossipCodec.Read(bytes, out GossipMessage? read) is GossipError.None ? read : null,
            (message, writer) => writer.Write(GossipCodec.Write(message)),
            Enum.GetValues<GossipMessageType>().Select(CreateGossip)),
        Create<PeerRequest>(
            "request",
            bytes => RequestCodec.Read(bytes, out PeerRequest? read) is ProtocolError.None ? read : null,
            RequestCodec.Write,
            CreateRequests()),
        Create<PeerReply>(
            "reply",
            bytes => ReplyCodec.Read(bytes, out PeerReply? read) is ProtocolError.None ? read : null,
            ReplyCodec.Write,
            CreateReplies()),
        Create<KeySnapshot[]>(
            "snapshots",
            bytes => SnapshotCodec.TryDecode(bytes, Clock, out KeySnapshot[]? read) ? read : null,
            (snapshots, writer) => writer.Write(SnapshotCodec.Encode(snapshots, Clock, false).Span),
            [[Snapshot]]),
    ];

    private static HelloMessage Hello => new(new("a", 1, 2) { MinVersion = 3, MaxVersion = 4, Zone = "b" }, "c")
    {
        ClusterName = "d",
        RecipientName = "e",
        RecipientRunId = 5,
        RecipientAddress = 6,
        ListedAddresses = [7],
        ListsOtherMembers = true,
        HasClientRole = true,
        SenderAddress = new HostPort("f", 8),
        KnownAddresses = [new HostPort("g", 9)],
    };

    private static GroupAnnouncement Announcement => new("a", 1, 2, new Dictionary<string, GroupDefinition>
    {
        ["b"] = new(IsDeclared: true, [3, -4]) { Unset = InheritableOptions.ReplicaCount },
        ["c"] = new(IsDeclared: false, []) { IsForClients = true },
    })
    {
        JoinedAt = 5,
        IsClient = true,
        Application = new ApplicationIdentity("d", HasGroupPrefix: true),
        SharedGroups = [new("e", "f", "g")],
    };

    private static KeySnapshot Snapshot => new(new CacheKey("a"))
    {
        Stamp = 1,
        IsStored = true,
        LockTime = 2,
        Change = SnapshotChange.Set,
        Value = new byte[] { 3 },
        Entry = new EntryMetadata(4, 5, new EntryAttributes
        {
            ExpiresAt = 6,
            TimeToIdle = 7,
            Flags = 8,
            Type = EntryType.Hash,
            ContentType = "b/c",
            Tags = new byte[] { 1, 1, 9 },
        }),
    };

    private static MessageKind Create<T>(
        string name, Func<byte[], T?> decode, Action<T, IBufferWriter<byte>> write, IEnumerable<T> samples)
        where T : class
    {
        return new(name, decode, Encode, samples);

        byte[] Encode(object message)
        {
            var writer = new ArrayBufferWriter<byte>();
            write((T)message, writer);
            return writer.WrittenSpan.ToArray();
        }
    }

    private static UnixClock CreateClock()
    {
        var time = new FakeTimeProvider();
        return new UnixClock(new MonotonicTime(time), time);
    }

    private static GossipMessage CreateGossip(GossipMessageType type) => new(type)
    {
        From = new GossipPeer(new HostPort("a", 1), "b", 2),
        ClusterId = 3,
        Facts = JoinFacts.HasJoined,
        SeedHashes = [4],
        TableChecksum = 5,
        Sequence = 6,
        Subject = "c",
        Rumors =
        [
            new(new("d", "e:7", 8) { RunId = 9, ProtocolVersion = 10, Zone = "f", State = MemberState.Left }, 11, "g"),
        ],
    };

    private static IEnumerable<PeerRequest> CreateRequests()
    {
        var random = new Random(1);
        foreach (PeerOperation operation in Enumerable.Repeat(RandomMessages.Operations, 300).SelectMany(all => all))
        {
            PeerRequest request = RandomMessages.AnyRequest(random, operation);
            yield return request with
            {
                Group = "g",
                Header = request.Header with { Sender = "a", FallbackRank = random.Next(3) },
                Items = [.. request.Items.Take(1).Select(item => item with
                {
                    Type = (EntryType)random.Next(2),
                    WantsLoadLease = random.Next(2) == 0,
                })],
            };
        }

        var header = new PeerHeader(1, 2, IsRedirected: false, NotAfter: 3);
        var largeSet = new SlotInvalidation(SlotSet.Of([.. Enumerable.Range(0, 2_000).Select(slot => slot * 7)]));
        var status = new SlotStatus(1) { Wanted = largeSet.Slots, Owned = largeSet.Slots, Complete = largeSet.Slots };
        var message = new SlotStatusMessage(status, 2, new Member("a", "b:3"), 4);
        yield return new(PeerOperation.ExchangeSlotStatus, "g", header, [new PeerItem { Detail = message }]);
        SlotStatusMessage afterCrash = message with { HasReceiverCrashed = true };
        yield return new(PeerOperation.ExchangeSlotStatus, "g", header, [new PeerItem { Detail = afterCrash }]);

        var item = new PeerItem(new CacheKey("a"));
        byte[] oneByteAtOffsetSix = [6, 0, 0, 0, 1, 0, 0, 0, 7];
        var state = new PeerEntryState(1) { Chain = new PeerPatchChain(8, 3, [new(4, 5, oneByteAtOffsetSix)]) };
        yield return new(PeerOperation.Replicate, "g", header, [item with { State = state }]);
        state = new PeerEntryState(1) { IsRemoved = true, IsDropped = true };
        yield return new(PeerOperation.Replicate, "g", header, [item with { State = state }]);
        state = new PeerEntryState(1) { Load = new PeerLoadState(2, 3, 4, IsExpired: true, IsPurged: false) };
        yield return new(PeerOperation.Replicate, "g", header, [item with { State = state }]);
        state = state with { Load = state.Load with { IsPurged = true } };
        yield return new(PeerOperation.Replicate, "g", header, [item with { State = state }]);
        var load = new LoadLeaseWrite(1, Reload: new ReloadPolicy { StaleWhileRevalidate = 2, OriginStamp = 3 });
        yield return new(PeerOperation.SetWithLoadLease, "g", header, [item with { Detail = load }]);
        yield return new(PeerOperation.Delete, "g", header, [item with { Detail = SoftPurge.Instance }]);
        yield return new(PeerOperation.Get, "g", header, [item with { ReadOptions = new(Start: ^1) }]);
        var nested = new PeerReadOptions { Nesting = LoadNesting.NeedsFreePermit };
        yield return new(PeerOperation.Load, "g", header, [item with { ReadOptions = nested }]);
        nested = nested with { Nesting = LoadNesting.LendsPermit };
        yield return new(PeerOperation.Load, "g", header with { LoadDepth = 4 }, [item with { ReadOptions = nested }]);
        yield return new(PeerOperation.Get, "g", header, [item with { ReadOptions = new() { WantedVersion = 7 } }]);

        var frame = new ByteWriter();
        SharedFrame.Write("a"u8, "b"u8, timeToLive: 1, detail: null, startsBatch: true, frame);
        PeerItem[] shared = [new(Key: default, frame.WrittenMemory)];
        yield return new(PeerOperation.Set, "g", header with { IsSharedFrame = true }, shared);
    }

    private static IEnumerable<PeerReply> CreateReplies()
    {
        var random = new Random(1);
        var unusual = new PeerResult(PeerStatus.Found)
        {
            CacheStatus = new CacheStatus(CacheStatusKind.Stale, 2),
            IsExpired = true,
            Type = EntryType.Hash,
            Detail = new KeyUsage(IsHot: false, []) { Tags = [new byte[] { 3 }] },
        };
        var revalidated = new PeerResult(PeerStatus.Found)
        {
            CacheStatus = new CacheStatus(CacheStatusKind.Revalidated),
            ETagVersion = 3,
        };
        return Enumerable.Range(0, 6_000)
            .Select(_ => RandomMessages.AnyReply(random))
            .Select(reply => reply with
            {
                Results = [.. reply.Results.Take(1).Select(each => each with { IsNotLoaded = random.Next(2) == 0 })],
            })
            .Append(new PeerReply(1, 2, [unusual]))
            .Append(new PeerReply(1, 2, [revalidated]));
    }
}
