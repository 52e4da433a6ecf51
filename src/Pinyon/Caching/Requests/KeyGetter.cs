using System.Buffers;
using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Values;

namespace Pinyon.Requests;

/// <summary>
/// Reads single keys for callers on this node. A read completes synchronously if the entry is in this node's store or
/// near cache, and otherwise becomes a request to the key's owner.
/// </summary>
internal sealed class KeyGetter(RequestRouter router, NodeContext node)
{
    private readonly LocalGroup _group = router.LocalGroup;
    private readonly LocalAccessor _local = router.Local;

    /// <summary>Reads a string.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="load">Whether to call the loader on a miss.</param>
    /// <param name="mode">What the caller accepts instead of a whole value.</param>
    /// <param name="options">The bytes that the owner may omit; see <see cref="CacheEntry.OmittedLength"/>.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    public ValueTask<CacheEntry?> GetAsync(
        in CacheKey key, bool load, ReadMode mode, PeerReadOptions? options, CancellationToken cancellationToken)
    {
        ItemMapper.ThrowIfEmpty(key);
        if (node.Meter.StartRequest(load ? "get" : "get_if_present", _group.Name) is not { } watch)
        {
            return GetCoreAsync(key, load, mode, options, cancellationToken);
        }

        return watch.CompleteAsync(GetCoreAsync(key, load, mode, options, cancellationToken), ResultTags.ForEntry);
    }

    /// <summary>
    /// Reads a string for a response. A small value in this node's store or near cache is copied into
    /// <paramref name="buffer"/>. A large value is returned as a stream, which the mode must allow.
    /// </summary>
    public ValueTask<CacheEntry?> OpenAsync(
        CacheKey key, bool load, ReadMode mode, ValueBuffer buffer, CancellationToken token)
    {
        ItemMapper.ThrowIfEmpty(key);
        key = key.WithSlot(_group.SlotMapping);
        return node.Meter.StartRequest(load ? "get" : "get_if_present", _group.Name) is { } watch
            ? watch.CompleteAsync(OpenCoreAsync(key, load, mode, buffer, token), ResultTags.ForEntry)
            : OpenCoreAsync(key, load, mode, buffer, token);
    }

    /// <summary>
    /// Reads one key into a buffer writer, and loads the key if it is missing. Allocates nothing if the value is small
    /// and is in this node's store or near cache.
    /// </summary>
    /// <returns>True if the key has a value.</returns>
    public ValueTask<bool> CopyToAsync(in CacheKey key, IBufferWriter<byte> destination, CancellationToken token)
    {
        ItemMapper.ThrowIfEmpty(key);
        return node.Meter.StartRequest("get", _group.Name) is { } watch
            ? watch.CompleteAsync(CopyToCoreAsync(key, destination, token), ResultTags.ForPresence)
            : CopyToCoreAsync(key, destination, token);
    }

    /// <summary>
    /// Reads or loads an entry of any type that <see cref="LocalAccessor"/> could not serve. A large value is returned
    /// as a stream.
    /// </summary>
    /// <exception cref="CacheException">The operation failed.</exception>
    public ValueTask<ItemOutcome> LoadAtOwnerAsync(CacheKey key, bool isRepeated, CancellationToken cancellationToken)
    {
        _group.Counters.Gets.Add(1);
        var item = new PeerItem(key) { IsRepeated = isRepeated };
        return node.Meter.StartRequest("get", _group.Name) is { } watch
            ? watch.CompleteAsync(SendAsync(), static outcome => ResultTags.ForPresence(outcome.IsFound))
            : SendAsync();

        ValueTask<ItemOutcome> SendAsync() => router.Frames.SendAsync(
            PeerOperation.Load, item, streams: true, static result => new ItemOutcome(result), cancellationToken);
    }

    /// <summary>Reads a string at its owner.</summary>
    public ValueTask<CacheEntry?> RequestAsync(in PeerItem item, bool load, ReadMode mode, CancellationToken token)
    {
        _group.Counters.Gets.Add(1);
        PeerOperation operation = load ? PeerOperation.Load : PeerOperation.Get;
        Func<PeerResult, CacheEntry?> convert =
            mode is ReadMode.StreamOrFile ? ItemMapper.ToEntryOrFile : static result => ItemMapper.ToEntry(result);
        return router.Frames.SendAsync(operation, item, streams: mode is not ReadMode.Copy, convert, token);
    }

    private static bool IsAccepted(LocalReadStatus status, in EntryHeader entry, ReadMode mode) =>
        status is LocalReadStatus.Hit
        || (status, entry.Type, mode) is (LocalReadStatus.WrongType, EntryType.File, ReadMode.StreamOrFile);

    private ValueTask<bool> CopyToCoreAsync(in CacheKey key, IBufferWriter<byte> destination, CancellationToken token)
    {
        LocalReadStatus status = _local.CopyTo(_local.WithSlot(key), destination);
        return status is LocalReadStatus.Hit ? new(true) : CompleteCopyAsync(status, key, destination, token);
    }

    // Not inlined, for the same reason as CompleteAsync.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<bool> CompleteCopyAsync(
        LocalReadStatus status, in CacheKey key, IBufferWriter<byte> destination, CancellationToken token) =>
        ValueCopier.CopyAsync(
            CompleteAsync(status, type: null, key, load: true, ReadMode.Stream, options: null, token),
            destination,
            token);

    private ValueTask<CacheEntry?> GetCoreAsync(
        in CacheKey key, bool load, ReadMode mode, PeerReadOptions? options, CancellationToken cancellationToken)
    {
        var buffer = new EntryBuffer(mode is ReadMode.Copy ? int.MaxValue : PeerResult.MaxInlineValueLength);
        LocalReadStatus status = _local.Read(_local.WithSlot(key), load, ref buffer, out EntryHeader entry);
        if (IsAccepted(status, entry, mode)) return new(ItemMapper.ToEntry(entry, buffer));
        return CompleteAsync(status, entry.Type, key, load, mode, options, cancellationToken);
    }

    private ValueTask<CacheEntry?> OpenCoreAsync(
        in CacheKey key, bool load, ReadMode mode, ValueBuffer pooled, CancellationToken token)
    {
        var buffer = new EntryBuffer(LocalAccessor.MaxCopiedLength) { Pooled = pooled };
        LocalReadStatus status = _local.Read(key, load, ref buffer, out EntryHeader entry);
        if (IsAccepted(status, entry, mode)) return new(ItemMapper.ToEntry(entry, buffer));
        pooled.ReturnArray();
        bool isLarge = status is LocalReadStatus.NeedsRequest && entry.Length > LocalAccessor.MaxCopiedLength;
        return isLarge
            ? OpenLargeAsync(key, load, mode, token)
            : CompleteAsync(status, entry.Type, key, load, mode, options: null, token);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<CacheEntry?> OpenLargeAsync(in CacheKey key, bool load, ReadMode mode, CancellationToken token) =>
        _local.TryOpen(key, out PeerResult value)
            ? new(ItemMapper.ToEntry(value))
            : RequestAsync(new PeerItem(key), load, mode, token);

    // Not inlined, so that a hit does not clear the stack space of a request.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<CacheEntry?> CompleteAsync(
        LocalReadStatus status, EntryType? type, in CacheKey key, bool load, ReadMode mode, PeerReadOptions? options,
        CancellationToken cancellationToken) => status switch
        {
            LocalReadStatus.Miss => default,
            LocalReadStatus.WrongType =>
                ValueTask.FromException<CacheEntry?>(FailureMapper.CreateWrongTypeException(type)),
            _ => RequestAsync(
                new(key.WithSlot(_group.SlotMapping)) { ReadOptions = options }, load, mode, cancellationToken),
        };
}
