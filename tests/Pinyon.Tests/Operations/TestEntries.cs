using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Store;
using Pinyon.Timing;

namespace Pinyon.Tests.Operations;

/// <summary>The entry writer and reader of a group with default options.</summary>
internal sealed class TestEntries
{
    private readonly EntryReader _reader;
    private readonly EntryMutator _entries;

    public TestEntries(
        EntryStore store, HybridClock clock, MonotonicTime time, int maxValueBytes = StoreOptions.MaxValueBytesLimit)
    {
        var times = new ExpirationPolicy(new GroupOptions { Name = PinyonNodeOptions.DefaultGroup }, seed: 0);
        _reader = new EntryReader(store, Watermarks, time);
        var largeValues = new LargeValueStore(
            new LargeValueReader(_reader, TimeProvider.System),
            new LargeValueWriter(store, time, TimeProvider.System, new BackgroundTasks(NullLogger.Instance)));
        var writer = new EntryWriter(store, _reader.Locks) { MaxValueBytes = maxValueBytes };
        _entries = new EntryMutator(_reader, largeValues, writer, times, clock, time);
    }

    public InvalidationWatermarks Watermarks { get; } = new(bytes: 1 << 16);

    public PeerResult Apply(PeerOperation operation, in PeerItem item, ulong notAfter = ulong.MaxValue)
    {
        if (operation is not PeerOperation.Get)
        {
            var header = new PeerHeader(RingChecksum: 0, Clock: 0, IsRedirected: false, notAfter);
            var request = new PeerRequest(operation, PinyonNodeOptions.DefaultGroup, header, [item]);
            return _entries.Apply(new KeyWrite(operation, item, item.Value.Span) { Request = request });
        }

        EntryLookupResult lookup = _reader.Lookup(item.Key);
        return lookup.State is EntryState.Found
            ? new PeerResult(PeerStatus.Found, lookup.Value, lookup.Flags, lookup.Version, lookup.TimeToLive)
            : new PeerResult(PeerStatus.NotFound);
    }
}
