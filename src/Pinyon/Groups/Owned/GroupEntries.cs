using Pinyon.Entries;
using Pinyon.Entries.Loans;
using Pinyon.Peers;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>What a write does to an entry of this node, once it may be applied.</summary>
internal sealed class GroupEntries(
    EntryReader reader,
    LongValues longValues,
    EntryWriter writer,
    EntryTimes times,
    HybridClock clock,
    MonotonicTime time)
{
    private readonly EntryUpdates _updates = new(reader, longValues, writer, times, clock, time);

    /// <param name="operation">A set, a delete, an update or a delivery.</param>
    /// <param name="item">With which key.</param>
    /// <param name="notAfter">A write that can only be stamped beyond it is late, and changes nothing (R5).</param>
    /// <param name="received">A set's value, if it was received in the store.</param>
    public PeerResult Apply(
        PeerOperation operation, in PeerItem item, ulong notAfter, EntryDraft? received = null) =>
        operation switch
        {
            PeerOperation.Update => _updates.Apply(item, notAfter),
            PeerOperation.Set => item.When is Condition.Always
                ? Set(item, notAfter, received)
                : SetIf(item, notAfter, received),
            PeerOperation.Delete => Delete(item, notAfter),
            PeerOperation.Deliver => Deliver(item, received),
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation, "It writes no entry."),
        };

    /// <summary>What stands in front of a caller's value.</summary>
    public static EntryPrefix PrefixOf(in PeerItem item) =>
        new() { Tags = item.Tags.IsDefaultOrEmpty ? default : TagList.Of(item.Tags) };

    private PeerResult Set(in PeerItem item, ulong notAfter, EntryDraft? received)
    {
        ulong taken = 0;
        ulong version = clock.Next();
        while (version > taken && version <= notAfter)
        {
            WriteResult result = Write(item, new WriteOptions(version, When: Condition.IfNewer), received);
            if (result.Status is not WriteStatus.ConditionFailed) return Written(result.Status, version);

            // The entry is newer: issue above it before acknowledging (R2).
            taken = result.CurrentVersion;
            version = clock.Next(taken);
        }

        return WriteRules.Late(version);
    }

    // A load keeps the version with which it began, so it beats no write and no floor that came since (R3).
    private PeerResult Deliver(in PeerItem item, EntryDraft? received)
    {
        if (reader.IsOvertaken(item.Expected, PrefixOf(item).Tags)) return new PeerResult(PeerStatus.NotFound);
        WriteStatus status = Write(item, new WriteOptions(item.Expected, When: Condition.IfNewer), received).Status;
        return status is WriteStatus.ConditionFailed ? new(PeerStatus.NotFound) : Written(status, item.Expected);
    }

    // Look, compare, and write if nothing was written in between; otherwise look again.
    private PeerResult SetIf(in PeerItem item, ulong notAfter, EntryDraft? received)
    {
        while (true)
        {
            EntryLook look = reader.Peek(item.Key, out _);
            if (!WriteRules.Holds(item, look.VisibleVersion))
            {
                return WriteRules.Failed(look.VisibleVersion);
            }

            WriteOptions options = WriteRules.Against(look.Version, clock.Next(look.Version));
            if (options.Version > notAfter) return WriteRules.Late(options.Version);

            WriteResult result = Write(item, options, received);
            if (result.Status is not WriteStatus.ConditionFailed) return Written(result.Status, options.Version);
        }
    }

    private PeerResult Delete(in PeerItem item, ulong notAfter)
    {
        while (true)
        {
            EntryLook look = reader.Peek(item.Key, out _);
            if (!WriteRules.Holds(item, look.VisibleVersion))
            {
                return WriteRules.Failed(look.VisibleVersion);
            }

            WriteOptions options = WriteRules.Against(look.Version, clock.Next(look.Version)) with
            {
                ExpiresAt = time.Now + EntryTimes.TombstoneLife,
            };
            if (options.Version > notAfter) return WriteRules.Late(options.Version);

            WriteStatus status = writer.Remove(item.Key, options).Status;
            if (status == (look.Version == 0 ? WriteStatus.NotFound : WriteStatus.Removed))
            {
                PeerStatus outcome = look.VisibleVersion == 0 ? PeerStatus.NotFound : PeerStatus.Found;
                return new PeerResult(outcome, Version: options.Version);
            }
        }
    }

    private WriteResult Write(in PeerItem item, in WriteOptions options, EntryDraft? received) =>
        writer.Write(
            item.Key,
            PrefixOf(item),
            item.Value.Span,
            options with
            {
                Flags = item.Flags,
                ExpiresAt = EntryTimes.At(times.TimeToLive(item.TimeToLive), time.Now),
                Idle = times.TimeToIdle(item.TimeToIdle),
            },
            received);

    private static PeerResult Written(WriteStatus status, ulong version) => status is WriteStatus.Stored
        ? new PeerResult(PeerStatus.Stored, Version: version)
        : new PeerResult(PeerStatus.TooLarge);
}
