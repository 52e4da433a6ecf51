using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>
/// The procedures that every node has. With them, a caller can run logic that the keys' owner does not know: it reads
/// snapshots of the keys, changes the snapshots, and writes them back while it holds the keys' locks.
/// </summary>
/// <remarks>
/// The argument of every procedure is a list of snapshots in <see cref="SnapshotCodec"/> format. The result of a read
/// is that list, filled in, or <see cref="TooLarge"/>.
/// The result of a write is one byte with a <see cref="WriteStatus"/>.
/// </remarks>
internal static class SnapshotProcedures
{
    /// <summary>Reads entries without their values, and does not count as an access.</summary>
    public const string ReadMetadata = "peek";

    /// <summary>Reads entries with their values.</summary>
    public const string ReadValues = "read";

    /// <summary>Writes the changes.</summary>
    public const string WriteChanges = "write";

    /// <summary>The result of a read whose values exceed <see cref="IProcedureView.MaxResultLength"/>.</summary>
    private static ReadOnlyMemory<byte> TooLarge => ReadOnlyMemory<byte>.Empty;

    public static bool IsTooLarge(ReadOnlyMemory<byte> result) => result.IsEmpty;

    public static void Register(ProcedureTable procedures, UnixClock clock)
    {
        procedures.Register(ReadMetadata, (view, argument) => Read(view, argument, clock, readsValues: false));
        procedures.Register(ReadValues, (view, argument) => Read(view, argument, clock, readsValues: true));
        procedures.Register(WriteChanges, (view, argument) => Write(view, Decode(argument, clock)));
    }

    private static ReadOnlyMemory<byte> Read(
        IProcedureView view, ReadOnlyMemory<byte> argument, UnixClock clock, bool readsValues)
    {
        KeySnapshot[] snapshots = Decode(argument, clock);
        long bytes = 0;
        foreach (KeySnapshot snapshot in snapshots)
        {
            if (!view.TryPeek(snapshot.Key.Bytes.Span, out EntryMetadata entry)) continue;
            bytes += entry.Attributes.Tags.Length + (readsValues ? entry.Length : 0);
        }

        if (bytes > view.MaxResultLength || !view.MayCopy(bytes)) return TooLarge;
        foreach (KeySnapshot snapshot in snapshots) Fill(view, snapshot, readsValues);
        return SnapshotCodec.Encode(snapshots, clock, valuesOfChangesOnly: false);
    }

    private static void Fill(IProcedureView view, KeySnapshot snapshot, bool readsValue)
    {
        ReadOnlySpan<byte> key = snapshot.Key.Bytes.Span;
        snapshot.Stamp = view.GetChangeStamp(key);
        snapshot.IsStored = view.IsStored(key);
        snapshot.LockTime = view.GetLockTime(key);
        while (readsValue ? view.TryTouch(key, out EntryMetadata entry) : view.TryPeek(key, out entry))
        {
            byte[] value = readsValue ? ByteArrays.Allocate((int)entry.Length) : [];
            if (!view.TryCopy(key, entry.Version, offset: 0, value)) continue;
            snapshot.Entry = entry;
            snapshot.Value = value;
            return;
        }
    }

    private static byte[] Write(IProcedureView view, KeySnapshot[] snapshots)
    {
        // Remove keys last, so that a renamed key keeps its value if the new entry is refused.
        foreach (KeySnapshot snapshot in snapshots.OrderBy(static each => each.Change is SnapshotChange.Remove))
        {
            WriteStatus status = Apply(view, snapshot);
            if (status is not WriteStatus.Stored) return [(byte)status];
        }

        return [(byte)WriteStatus.Stored];
    }

    private static WriteStatus Apply(IProcedureView view, KeySnapshot snapshot)
    {
        ReadOnlySpan<byte> key = snapshot.Key.Bytes.Span;
        EntryAttributes attributes = snapshot.Entry.GetValueOrDefault().Attributes;
        switch (snapshot.Change)
        {
            case SnapshotChange.Set:
                WriteStatus stored = view.Set(key, snapshot.Value.Span, attributes);
                view.SetLockTime(key, snapshot.LockTime ?? view.Now);
                return stored;
            case SnapshotChange.Expiration:
                WriteStatus status = view.SetExpiration(key, attributes.ExpiresAt, attributes.TimeToIdle);
                return status is WriteStatus.NotFound ? WriteStatus.Stored : status;
            case SnapshotChange.Remove:
                view.Remove(key);
                break;
        }

        return WriteStatus.Stored;
    }

    private static KeySnapshot[] Decode(ReadOnlyMemory<byte> argument, UnixClock clock) =>
        SnapshotCodec.TryDecode(argument, clock, out KeySnapshot[]? snapshots)
            ? snapshots
            : throw new InvalidDataException("The list of snapshots is malformed.");
}
