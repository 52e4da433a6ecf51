using Pinyon.Routing;
using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Entries;

/// <summary>
/// Incrementally scans a group's store to remove the entries that watermarks have invalidated, and drops watermarks
/// that are no longer needed.
/// </summary>
internal sealed class EntrySweep(
    EntryStore store, EntryReader reader, EntryFloors floors, HybridClock clock, MonotonicTime time)
{
    // Every tag removal starts a scan of all older entries, so the scan must not disturb the entries that remain. A
    // normal lookup would count as a hit, reset the idle timer and copy the value. The sweep therefore uses only the
    // data that the store's scan provides, and does a lookup only for entries above 64 KiB that have a prefix.

    private static readonly TimeSpan TombstoneLife = TimeSpan.FromMilliseconds(EntryTimes.TombstoneLife);

    /// <summary>The interval between checks for tag watermarks that can be dropped, in milliseconds.</summary>
    private const long ForgetInterval = 10_000;

    private ulong _cursor;
    private ulong _target;
    private ulong _done;
    private long _forgotAt;

    /// <summary>
    /// Whether old tag watermarks must be retained, because a member is down and may have missed them.
    /// </summary>
    public bool KeepsFloors { get; set; }

    /// <summary>Advances the sweep by about <paramref name="count"/> entries. This method is not thread-safe.</summary>
    public void Step(int count)
    {
        if (_cursor == 0)
        {
            ForgetFloors();
            // Begin the sweep before reading the target, so that any watermark raised above the target is retained.
            floors.BeginSweep();
            _target = floors.Highest;
            if (_target == _done && !floors.HasSlots) return;
        }

        var pass = new Pass(this, _target);
        _cursor = store.Scan(_cursor, count, time.Now, ref pass, ref pass);
        if (_cursor != 0) return;
        _done = _target;
        floors.EndSweep();
    }

    private void ForgetFloors()
    {
        long now = time.Now;
        if (_done == 0 || KeepsFloors || now - _forgotAt < ForgetInterval) return;
        _forgotAt = now;
        floors.Forget(_done, HybridClock.Subtract(clock.Now, TombstoneLife));
    }

    private void Visit(scoped in ScannedEntry entry)
    {
        if (!reader.IsHidden(entry, KeySlot.Of(entry.Key), out ulong version)) return;
        var options = new WriteOptions(version, When: Condition.IfVersion, Expected: version);
        store.Remove(new EntryKey(entry.Key), options, time.Now);
    }

    private readonly struct Pass(EntrySweep sweep, ulong floor) : IEntryFilter, IScanSink
    {
        public uint Readers(scoped ReadOnlySpan<byte> key, scoped in EntryInfo info) =>
            info.Version <= floor && !info.IsTombstone ? 1u : 0;

        public void Visit(scoped in ScannedEntry entry) => sweep.Visit(entry);
    }
}
