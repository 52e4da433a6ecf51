using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Entries;
using Pinyon.Entries.LargeValues;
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
        EntryHeader old = _reader.Peek(key, out EntryAttributes attributes);
        WriteOptions options = EntryEditor.CompareAndSet(old.Version, _clock.Next(old.Version));
        int length = Math.Max(old.IsMissing ? 0 : old.Length, (int)offset + bytes.Length);
        var range = new PatchRanges((int)offset, bytes);
        return _entries.Editor.Patch(key, old, length, range, old.IsMissing ? default : attributes, options);
    }

    public PeerResult Apply(PeerOperation operation, in PeerItem item, ulong notAfter = ulong.MaxValue)
    {
        if (operation is not PeerOperation.Get)
        {
            var header = new PeerHeader(RingChecksum: 0, Clock: 0, IsRedirected: false, notAfter);
            var request = new PeerRequest(operation, PinyonNodeOptions.DefaultGroup, header, [item]);
            var write = new KeyWrite(operation, item) { Request = request };
            _entries.Apply(ref write);
            return write.Result;
        }

        var buffer = new EntryBuffer(int.MaxValue);
        _reader.Read(item.Key, ref buffer, out EntryHeader entry);
        return entry.State is EntryState.Found
            ? new PeerResult(PeerStatus.Found, buffer.Value, entry.Flags, entry.Version, entry.TimeToLive)
            : new PeerResult(PeerStatus.NotFound);
    }
}
