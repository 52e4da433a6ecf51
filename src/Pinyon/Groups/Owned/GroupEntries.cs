using Pinyon.Entries;
using Pinyon.Entries.Loans;
using Pinyon.Peers;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Groups.Owned;

/// <summary>
/// Applies a set, delete or update to one entry in the local store: checks the condition and deadline, and assigns the
/// version. The caller has already checked ownership and invalidated near caches.
/// </summary>
internal sealed class GroupEntries(
    EntryReader reader,
    LongValues longValues,
    EntryWriter writer,
    EntryTimes times,
    HybridClock clock,
    MonotonicTime time)
{
    private readonly EntryUpdates _updates = new(reader, longValues, writer, times, clock, time);

    /// <summary>Applies one write to the item's key and returns the result.</summary>
    /// <param name="operation">The kind of write: a set, a delete, an update or a set with a load lease.</param>
    /// <param name="item">The key, with the value and the condition of the write.</param>
    /// <param name="notAfter">
    /// The write deadline as a clock value. If the new version would be higher, nothing is changed.
    /// </param>
    /// <param name="received">
    /// A large value that has already been received into the store, or null if the value is in the item.
    /// </param>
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
            _ => throw new ArgumentOutOfRangeException(nameof(operation), operation, "The operation is not a write."),
        };

    /// <summary>
    /// Returns the entry prefix for a value that a caller writes, which contains only the item's tags.
    /// </summary>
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

            // The stored entry has a higher version. Retry with a version above it, so that the acknowledged write
            // wins.
            taken = result.CurrentVersion;
            version = clock.Next(taken);
        }

        return WriteRules.Late(version);
    }

    // Stores a value that was loaded under a load lease. The entry's version is the lease token, issued when the load
    // started, so the value cannot override a later write or invalidation.
    private PeerResult Deliver(in PeerItem item, EntryDraft? received)
    {
        if (reader.IsOvertaken(item.Expected, PrefixOf(item).Tags)) return new PeerResult(PeerStatus.NotFound);
        WriteStatus status = Write(item, new WriteOptions(item.Expected, When: Condition.IfNewer), received).Status;
        return status is WriteStatus.ConditionFailed ? new(PeerStatus.NotFound) : Written(status, item.Expected);
    }

    // Applies a conditional set as a compare-and-set loop: check the condition, write only if the entry is unchanged,
    // and otherwise start again.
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
