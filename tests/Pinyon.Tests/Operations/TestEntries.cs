using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
using Pinyon.FrontEnds;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

/// <summary>The entry writer and reader of a group with default options.</summary>
internal sealed class TestEntries
{
    private readonly EntryReader _reader;
    private readonly EntryMutator _entries;
    private readonly HybridClock _clock;

    public TestEntries(EntryStore store, HybridClock clock, MonotonicTime time)
    {
        var times = new ExpirationPolicy(new GroupOptions { Name = PinyonNodeOptions.DefaultGroup }, seed: 0);
        _clock = clock;
        _reader = new EntryReader(store, Watermarks, time);
        var largeValues = new LargeValueStore(
            new LargeValueReader(_reader, TimeProvider.System),
            new LargeValueWriter(store, time, TimeProvider.System, new BackgroundTasks(NullLogger.Instance)));
        var writer = new EntryWriter(store, _reader.KeyLocks) { MaxValueBytes = StoreOptions.MaxValueBytesLimit };
        _entries = new EntryMutator(_reader, largeValues, writer, times, clock, time);
    }

    public InvalidationWatermarks Watermarks { get; } = new(bytes: 1 << 16);

    /// <summary>Writes a range of a value, as a transaction does.</summary>
    public WriteStatus WriteRange(CacheKey key, long offset, byte[] bytes)
    {
        EntryLookupResult lookup = _reader.Peek(key, out EntryMetadata metadata);
        EntryAttributes attributes = lookup.VisibleVersion == 0 ? default : EntryAttributes.Of(lookup, metadata);
        WriteOptions options = EntryEditor.CompareAndSet(lookup.Version, _clock.Next(lookup.Version));
        return _entries.Editor.WriteRange(key, lookup.VisibleVersion, metadata, offset, bytes, attributes, options);
    }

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
