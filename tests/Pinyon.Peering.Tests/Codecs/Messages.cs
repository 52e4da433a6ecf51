using System.Buffers;
using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Placement;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Codecs;

/// <summary>Generates random requests and replies of every kind, and formats them as text for comparison.</summary>
internal static class Messages
{
    public static readonly PeerOperation[] Operations = Enum.GetValues<PeerOperation>();

    public static byte[] BytesOf(PeerRequest request)
    {
        var writer = new ArrayBufferWriter<byte>();
        RequestCodec.Write(request, writer);
        return writer.WrittenSpan.ToArray();
    }

    public static byte[] BytesOf(PeerReply reply)
    {
        var writer = new ArrayBufferWriter<byte>();
        ReplyCodec.Write(reply, writer);
        return writer.WrittenSpan.ToArray();
    }

    public static PeerRequest AnyRequest(Random random, PeerOperation operation)
    {
        var header = new PeerHeader(
            AnyNumber(random), AnyNumber(random), IsYes(random), AnyNumber(random), random.NextInt64(1L << 32))
        {
            Sender = AnyText(random, 0, 255),
            UsesNearCache = IsYes(random),
            RequestsLease = IsYes(random),
            TraceParent = IsYes(random) ? null : AnyText(random, 1, 100),
        };
        int count = operation switch
        {
            PeerOperation.RenewReadLease => 0,
            _ when operation.IsProcedure() => random.Next(1, 5),
            PeerOperation.Clear or PeerOperation.Update or PeerOperation.Scan or PeerOperation.ExchangeSlotStatus
                or >= PeerOperation.DropEntries => 1,
            _ => random.Next(1, 10),
        };
        PeerItem[] items = [.. Enumerable.Range(0, count).Select(_ => AnyItem(random, operation))];
        return new PeerRequest(operation, AnyText(random, 1, 255), header, items);
    }

    public static PeerReply AnyReply(Random random)
    {
        PeerResult[] results = [.. Enumerable.Range(0, random.Next(10)).Select(_ => AnyResult(random))];
        return new PeerReply(
            AnyNumber(random), AnyNumber(random), results, AnyNumber(random), random.NextInt64(1L << 32));
    }

    /// <summary>Formats every field of a request, regardless of how the request stores it.</summary>
    public static string TextOf(PeerRequest request)
    {
        var text = new StringBuilder().Append($"{request.Operation} {request.Group} {request.Header}");
        foreach (PeerItem item in request.Items)
        {
            IEnumerable<string> tags = item.Tags.IsDefault ? [] : item.Tags.Select(HexOf);
            PeerScan? scan = item.Scan;
            text.Append($"\n{HexOf(item.Key.Bytes)} = {HexOf(item.Value)} tags {string.Join(',', tags)} ");
            text.Append(item with { Key = default, Value = default, Tags = default, Scan = null });
            text.Append($" {item.State} {item.Update} {scan?.Cursor} {scan?.Count} {scan?.CountOnly} ");
            text.Append($"{scan?.ReturnsEntries} {item.ReadOptions} {ListsOf(item.Detail)} ");
            text.Append(HexOf(scan?.Pattern ?? default));
            text.Append($" {item.Procedure} ");
            text.AppendJoin(',', item.Procedure?.Keys.Select(key => HexOf(key.Bytes)) ?? []);
        }

        return text.ToString();
    }

    /// <inheritdoc cref="TextOf(PeerRequest)"/>
    public static string TextOf(PeerReply reply)
    {
        var text =
            new StringBuilder().Append((reply.RingChecksum, reply.Clock, reply.LeaseId, reply.LeaseMilliseconds));
        foreach (PeerResult result in reply.Results)
        {
            PeerScanPage? page = result.Page;
            text.Append($"\n{HexOf(result.Value)} {result with { Value = default, Detail = null }} ");
            text.Append(result.Detail is KeyUsage or PeerScanPage ? "" : $"{result.Detail} ");
            text.Append($"{page?.NextCursor} {page?.Count} {string.Join(',', page?.Keys.Select(HexOf) ?? [])}");
            text.Append($" {ListsOf(result.Detail)} {result.Owner?.RunId}");
            foreach (PeerScanEntry entry in page?.Entries ?? [])
            {
                text.Append($" {HexOf(entry.Key)} {HexOf(entry.Value)} {entry with { Tags = default }} ");
                text.AppendJoin(',', entry.Tags.IsDefault ? [] : entry.Tags.Select(HexOf));
            }
        }

        return text.ToString();
    }

    private static PeerItem AnyItem(Random random, PeerOperation operation)
    {
        bool hasKey = operation.GetDefinition().MaxKeyLength > 0;
        var item = new PeerItem(
            hasKey ? new CacheKey(AnyBytes(random, 1, 200)) : default,
            IsYes(random) ? default : AnyBytes(random, 0, 300),
            (uint)AnyNumber(random),
            AnyTime(random),
            (Condition)random.Next((int)Condition.IfVersion + 1),
            AnyNumber(random))
        {
            TimeToIdle = AnyTime(random),
            Tags = IsYes(random) ? default : [.. AnyByteStrings(random, random.Next(1, 17))],
            IsHot = IsYes(random),
            IsForL1 = IsYes(random),
            IsRepeated = IsYes(random),
            ContentType = AnyContentType(random),
        };
        return operation switch
        {
            PeerOperation.Get or PeerOperation.Load when IsYes(random) => new PeerItem(item.Key),
            PeerOperation.Get when IsYes(random) =>
                item with
                {
                    ReadOptions = new(new(random.Next(), IsYes(random)), random.Next())
                    {
                        IsPrivate = IsYes(random),
                        IsLoadOverdue = IsYes(random),
                        LoadTicket = IsYes(random) ? AnyNumber(random) : 0,
                    },
                },
            PeerOperation.Update => item with { Update = AnyUpdate(random) },
            PeerOperation.Scan => item with { Scan = AnyScan(random) },
            PeerOperation.Replicate => item with { State = AnyState(random) },
            _ when operation.IsProcedure() => item with { Procedure = AnyProcedure(random, item.Key) },
            _ => item with { Detail = AnyItemDetail(random, operation) },
        };
    }

    private static PeerDetail? AnyItemDetail(Random random, PeerOperation operation) => operation switch
    {
        PeerOperation.Delete when IsYes(random) => SoftPurge.Instance,
        PeerOperation.Get => new CachedCopy(AnyNumber(random), (uint)AnyNumber(random)),
        PeerOperation.Clear or PeerOperation.RemoveTag or PeerOperation.RemovePrefix when IsYes(random) =>
            new InvalidationRound(AnyNumber(random), AnyOf<RelayMode>(random))
            {
                ClearId = AnyNumber(random),
                FurtherTags = IsYes(random) ? [] : [AnyNumber(random), 5],
                Announcement = IsYes(random) ? null : new(AnyNumber(random), AnyNumber(random), [AnyNumber(random), 7]),
            },
        PeerOperation.AnnounceRemoval =>
            new UpcomingRemoval(AnyNumber(random), IsYes(random)) { FurtherTags = [AnyNumber(random), 5] },
        PeerOperation.PrepareRemoval or PeerOperation.CommitRemoval =>
            new RemovalStep(AnyNumber(random), [AnyNumber(random), 5], IsYes(random) ? [] : ["output", "blog:hybrid"])
            {
                Watermark = AnyNumber(random),
            },
        PeerOperation.ControlTransaction =>
            new TransactionControl(AnyNumber(random), AnyOf<TransactionAction>(random), random.Next()),
        PeerOperation.AcquireLoadLease => new LoadLeaseRequest
        {
            ReplacedVersion = AnyNumber(random),
            ReplacesAnyVersion = IsYes(random),
            IsReadThrough = IsYes(random),
            DoesNotWait = IsYes(random),
            OnlyWaits = IsYes(random),
            FixedDuration = AnyTime(random),
        },
        PeerOperation.RenewLoadLease => new LoadLeaseRenewal(AnyNumber(random)),
        PeerOperation.ReleaseLoadLease => new LoadLeaseRelease(AnyNumber(random), IsYes(random), IsYes(random)),
        PeerOperation.SetWithLoadLease =>
            new LoadLeaseWrite(AnyNumber(random), IsYes(random), new(AnyTime(random), AnyTime(random), IsYes(random))),
        PeerOperation.Publish or PeerOperation.CountSubscribers or PeerOperation.ListSubscriptions =>
            new ChannelScope(AnyOf<SubscriptionKind>(random)),
        PeerOperation.WatchKeys when IsYes(random) => new KeyWatch(AnyOf<SlotSource>(random)),
        PeerOperation.WatchKeys => new WatchLeaseRenewal(AnyNames(random)),
        PeerOperation.ReportChanges => new ChangeReport(AnyNumber(random), IsYes(random)),
        PeerOperation.ReportReads =>
            new ReadReport(AnyNumber(random) | 1, AnyOf<AccessFrequency>(random), AnyTime(random)),
        PeerOperation.GetReport => new ReportRequest((ReportKind)random.Next(4)),
        PeerOperation.ExchangeSlotStatus => AnySlotStatus(random),
        PeerOperation.UpdateTopology => new Topology(
            AnyNumber(random),
            AnyNumber(random),
            IsYes(random),
            [AnyOwner(random) with { Zone = AnyText(random, 0, 20) }],
            IsYes(random) ? [] : [(AnyOwner(random), AnySlots(random))])
        {
            Outdated = AnyMemberSet(random),
        },
        PeerOperation.InvalidateSlots => new SlotInvalidation(AnySlots(random)),
        PeerOperation.DropEntries => new ForgottenRemovals(AnySlots(random), AnyNumber(random))
        {
            Replaced = AnySlots(random),
            ReplacedAt = AnyNumber(random),
        },
        PeerOperation.Set when IsYes(random) => new ComputationStart(AnyNumber(random)),
        _ => null,
    };

    private static PeerDetail AnyResultDetail(Random random) => random.Next(13) switch
    {
        0 => new FallbackRedirect(random.Next(256)),
        1 => new ClockRejection(AnyNumber(random)),
        2 => new PeerError(AnyText(random, 0, 300)),
        3 => new KeyUsage(IsYes(random), [.. Enumerable.Range(0, random.Next(4)).Select(_ => AnyText(random, 1, 20))])
        {
            Length = (uint)random.Next(),
            IsNegative = IsYes(random),
            MissCause = (MissCause)random.Next(5),
            MissingSeconds = (uint)random.Next(),
        },
        4 => new ProcedureSize(random.Next()),
        5 => new LoadLeaseGrant(AnyNumber(random), IsYes(random), IsYes(random)),
        6 => new SubscriberCount(random.Next()),
        7 => AnyNames(random),
        8 => AnySlotStatus(random),
        9 => new EntryTags([.. AnyByteStrings(random, random.Next(1, 17))]),
        10 => new ReplicaConfirmation(random.Next(), random.Next(), random.NextInt64()),
        11 => new RunningLoad(AnyNumber(random) | 1, (uint)random.Next()),
        _ => new WatchLeaseGrant(AnyNumber(random)),
    };

    /// <summary>Formats the lists in a detail, for which its own text has only the name of the type.</summary>
    private static string ListsOf(PeerDetail? detail) => detail switch
    {
        KeyUsage usage => $"{usage.IsHot} {string.Join(',', usage.LeaseHolders)} {usage.Length} {usage.IsNegative} "
            + $"{usage.MissCause} {usage.MissingSeconds}",
        EntryTags tags => string.Join(',', tags.Tags.Select(HexOf)),
        InvalidationRound round =>
            $"{round} {string.Join(',', round.FurtherTags)} {string.Join(',', round.Announcement?.Members ?? [])}",
        UpcomingRemoval removal => $"{removal} {string.Join(',', removal.FurtherTags)}",
        RemovalStep step => $"{step} {string.Join(',', step.FurtherTags)} {string.Join(',', step.FurtherGroups)}",
        NameList names => HexOf(names.Encoded),
        WatchLeaseRenewal renewal => ListsOf(renewal.Prefixes),
        PeerScan scan => $"{scan.Type} {scan.OwnershipHash} {TextOf(scan.Slots)}",
        PeerScanPage page => $"{page.IsFromFallback} {page.OwnershipHash} {TextOf(page.SkippedSlots)}",
        Topology topology =>
            string.Join(',', topology.Members.Select(each => $"{each} {each.Weight} {each.RunId} {each.Zone}"))
            + string.Join(',', topology.Outdated.Names)
            + string.Join(',', topology.DisplacedSlots.Select(each => $"{each.Owner} {TextOf(each.Slots)}")),
        SlotInvalidation invalidation => TextOf(invalidation.Slots),
        ForgottenRemovals removals => $"{TextOf(removals.Slots)},{TextOf(removals.Replaced)}",
        SlotStatusMessage message =>
            $"{message.Sender.RunId} {string.Join(',', SetsOf(message.Status).Select(TextOf))} "
            + string.Join(',', message.Status.Unreachable.Names)
            + string.Join(',', message.Introductions.Select(member => $"{member} {member.Weight} {member.RunId}")),
        _ => "",
    };

    private static string TextOf(SlotSet slots) => string.Join(' ', slots.Slots());

    private static SlotSet[] SetsOf(SlotStatus status) =>
    [
        status.Wanted, status.Owned, status.Draining, status.Complete, status.Synced,
        status.Yielded, status.Partial, status.Superseded, status.Covered, status.Transfer?.Slots ?? SlotSet.Empty,
        .. Enumerable.Range(0, GroupOptions.MaxReplicaCount + 1).Select(count => status.Replicated[count]),
    ];

    private static MemberSet AnyMemberSet(Random random) =>
        new(Enumerable.Range(0, random.Next(3)).Select(_ => AnyOwner(random).Name));

    private static SlotStatusMessage AnySlotStatus(Random random)
    {
        var status = new SlotStatus(AnyNumber(random))
        {
            RingChecksum = AnyNumber(random),
            IsLeaving = IsYes(random),
            Wanted = AnySlots(random),
            Owned = AnySlots(random),
            Draining = AnySlots(random),
            Complete = AnySlots(random),
            Yielded = AnySlots(random),
            Partial = AnySlots(random),
            Unreachable = AnyMemberSet(random),
            SideSize = random.Next(1000),
            Superseded = AnySlots(random),
            Covered = AnySlots(random),
            Capacity = new SlotCapacity(random.Next(GroupOptions.MaxReplicaCount + 1), random.Next(KeySlot.Count))
            {
                IsFull = IsYes(random),
            },
            Round = AnyTime(random),
            Replicated = ReplicaSlots.Create(random.Next(GroupOptions.MaxReplicaCount + 1), _ => AnySlots(random)),
            Synced = AnySlots(random),
            Transfer = IsYes(random) ? null : new SlotTransfer(AnyTime(random) | 1, AnySlots(random)),
            Generation = AnyTime(random),
            AcknowledgedRunId = AnyNumber(random),
            AcknowledgedGeneration = AnyTime(random),
            AcknowledgedRound = AnyTime(random),
            AcknowledgedTransferId = AnyTime(random),
        };
        return new SlotStatusMessage(status, AnyNumber(random), AnyMember(), AnyNumber(random))
        {
            Introductions = [.. Enumerable.Range(0, random.Next(3)).Select(_ => AnyMember())],
        };

        Member AnyMember() => AnyOwner(random);
    }

    private static Member AnyOwner(Random random) =>
        new(AnyText(random, 1, 255), "node2:1", random.Next(1, 101)) { RunId = AnyNumber(random) };

    private static SlotSet AnySlots(Random random) => IsYes(random)
        ? SlotSet.Empty
        : SlotSet.Of([.. Enumerable.Range(0, random.Next(1, 9)).Select(_ => random.Next(KeySlot.Count))]);

    private static NameList AnyNames(Random random) =>
        NameList.Of([.. AnyByteStrings(random, random.Next(4)).Select(bytes => new CacheKey(bytes))]);

    private static T AnyOf<T>(Random random)
        where T : struct, Enum => random.GetItems(Enum.GetValues<T>(), 1)[0];

    private static PeerUpdate AnyUpdate(Random random)
    {
        PeerUpdateKind kind = random.GetItems(Enum.GetValues<PeerUpdateKind>(), 1)[0];
        return new PeerUpdate(kind, (long)AnyNumber(random));
    }

    private static PeerProcedure AnyProcedure(Random random, CacheKey first)
    {
        CacheKey[] keys = [first, .. AnyByteStrings(random, random.Next(5)).Select(bytes => new CacheKey(bytes))];
        return new PeerProcedure(AnyText(random, 1, PeerProcedure.MaxProcedureLength), keys)
        {
            MaxCopiedBytes = random.Next(),
            Ticket = IsYes(random) ? null : new TransactionTicket(
                AnyNumber(random), AnyNumber(random), AnyOf<TransactionMode>(random), IsYes(random)),
            Kind = AnyOf<ProcedureKind>(random),
            MaxEarlierBytes = IsYes(random) ? null : random.Next(),
            Origin = AnyNumber(random),
        };
    }

    private static PeerScan AnyScan(Random random)
    {
        var scan = new PeerScan(AnyNumber(random), random.Next(1, int.MaxValue), AnyBytes(random, 0, 512))
        {
            Type = IsYes(random) ? null : AnyOf<EntryType>(random),
            OwnershipHash = AnyNumber(random),
            Slots = SlotSet.Of([random.Next(KeySlot.Count)]),
        };
        return IsYes(random) ? scan with { CountOnly = true } : scan with { ReturnsEntries = IsYes(random) };
    }

    private static PeerEntryState AnyState(Random random) => new(AnyNumber(random) | 1)
    {
        IsRemoved = IsYes(random),
        IsNegative = IsYes(random),
        IsProvisional = IsYes(random),
        IsForOwner = IsYes(random),
        KnownUntil = AnyNumber(random),
        RefreshIn = AnyTime(random),
        StaleIfError = AnyTime(random),
        Validator = IsYes(random) ? "\"v1\"" : null,
        IdleRemaining = AnyTime(random),
        Frequency = random.GetItems(Enum.GetValues<AccessFrequency>(), 1)[0],
    };

    private static PeerResult AnyResult(Random random)
    {
        PeerStatus status = random.GetItems(Enum.GetValues<PeerStatus>(), 1)[0];
        var owner = new Member(AnyText(random, 1, 255), IsYes(random) ? "[::1]:7947" : "node2:1", random.Next(1, 101));
        var result = new PeerResult(
            status,
            IsYes(random) ? default : AnyBytes(random, 0, 300),
            (uint)AnyNumber(random),
            AnyNumber(random),
            AnyTime(random),
            status is PeerStatus.Moved or PeerStatus.TryAgain or PeerStatus.UpdatePostponed
                ? owner with { RunId = AnyNumber(random) }
                : null)
        {
            NearCacheMilliseconds = AnyTime(random),
            ContentType = AnyContentType(random),
        };
        return random.Next(4) switch
        {
            0 => result with { Metadata = new PeerEntryMetadata(AnyTime(random), AnyTime(random)) },
            1 => result with { Page = AnyPage(random) },
            2 => result with { Detail = AnyResultDetail(random) },
            _ => result,
        };
    }

    private static PeerScanPage AnyPage(Random random) =>
        new(AnyNumber(random), random.Next(), [.. AnyByteStrings(random, random.Next(9))])
        {
            IsFromFallback = IsYes(random),
            OwnershipHash = AnyNumber(random),
            SkippedSlots = IsYes(random) ? SlotSet.Empty : SlotSet.Of([random.Next(KeySlot.Count)]),
            Entries = [.. Enumerable.Range(0, random.Next(3)).Select(_ => AnyScanEntry(random))],
        };

    private static PeerScanEntry AnyScanEntry(Random random)
    {
        bool isLarge = IsYes(random);
        byte[] value = isLarge ? [] : AnyBytes(random, 0, 50);
        return new PeerScanEntry(
            AnyBytes(random, 1, 50),
            value,
            isLarge ? random.Next(PeerResult.MaxInlineValueLength + 1, int.MaxValue) : value.Length,
            AnyNumber(random),
            (uint)AnyNumber(random),
            AnyTime(random),
            AnyTime(random),
            AnyContentType(random),
            IsYes(random) ? default : [.. AnyByteStrings(random, random.Next(1, 4))])
        {
            Type = AnyOf<EntryType>(random),
        };
    }

    private static string? AnyContentType(Random random) =>
        IsYes(random) ? null : $"a{new string(random.GetItems<char>("abc/+; =~", random.Next(1, 40)))}".TrimEnd();

    private static bool IsYes(Random random) => random.Next(2) == 0;

    /// <summary>Returns a number with a random bit length, which may be zero.</summary>
    private static ulong AnyNumber(Random random) =>
        IsYes(random) ? 0 : (ulong)random.NextInt64(long.MinValue, long.MaxValue) >> random.Next(64);

    private static long AnyTime(Random random) => IsYes(random) ? 0 : (long)(AnyNumber(random) & long.MaxValue);

    private static string AnyText(Random random, int least, int most) =>
        new(random.GetItems<char>("abcxyz019-.ß键", random.Next(least, IsYes(random) ? most + 1 : least + 10)));

    private static byte[] AnyBytes(Random random, int least, int most)
    {
        byte[] bytes = new byte[random.Next(least, most + 1)];
        random.NextBytes(bytes);
        return bytes;
    }

    /// <summary>Returns random byte strings, for use as tags or as the keys of a scan page.</summary>
    private static IEnumerable<ReadOnlyMemory<byte>> AnyByteStrings(Random random, int count) =>
        Enumerable.Range(0, count).Select(_ => (ReadOnlyMemory<byte>)AnyBytes(random, 1, 50));

    private static string HexOf(ReadOnlyMemory<byte> bytes) => Convert.ToHexString(bytes.Span);
}
