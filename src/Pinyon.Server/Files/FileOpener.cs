using Pinyon.Server.Api;
using Pinyon.Server.Configuration;
using Pinyon.Server.Http;
using Pinyon.Server.Loaders;
using Pinyon.Values;

namespace Pinyon.Server.Files;

/// <summary>Turns the descriptions of files into streams, on the node that a client has asked.</summary>
/// <remarks>
/// A value that is too large for one entry is cached as a <see cref="FileDescription"/> under its key, and as slices in
/// a <see cref="Groups.SliceGroup"/>. Only the description has a lifetime and tags. A slice's name determines its
/// bytes, so slices need no invalidation, and each is loaded once by its own owner.
/// </remarks>
internal sealed class FileOpener(PinyonNode node, ServerGroups groups, TimeProvider time)
{
    /// <summary>How many versions of a changing file a read tries before it has sent anything.</summary>
    private const int MaxVersions = 3;

    /// <summary>The slices that are read ahead may borrow a quarter of the memory for requests.</summary>
    private readonly MemoryBudget _readAhead =
        new(node.Api.RequestMemory.MaxBytes / 4, parent: node.Api.RequestMemory, share: 0);

    /// <summary>Returns a stream over the entry that a read has found, which may describe a file.</summary>
    /// <returns>A stream that the caller must dispose, or null if the key or its first slice is missing.</returns>
    public async ValueTask<CacheEntryStream?> OpenAsync(
        CacheGroup group, ValueRead read, CacheEntry? found, CancellationToken cancellationToken)
    {
        for (int attempt = 1; found is { Type: EntryType.File } entry; attempt++)
        {
            try
            {
                return await OpenVersionAsync(group, read with { Key = read.Key.Copy() }, entry, cancellationToken);
            }
            catch (OriginException exception)
            {
                throw exception.ToCacheException();
            }
            catch (FileChangedException exception)
            {
                if (!read.Load) return null;
                if (attempt == MaxVersions) throw new CacheException(CacheFailure.LoadFailed, exception.Message);
            }

            found = await group.Api.OpenValueOrFileAsync(read.Key, read.Load, read.Range.Start, cancellationToken);
        }

        return found is { } value ? new CacheEntryStream(value, read.Range.Start) : null;
    }

    private static bool IsJustConfirmed(CacheEntryStatus status) =>
        status is CacheEntryStatus.Loaded or CacheEntryStatus.Revalidated;

    /// <summary>Removes a key's description. Returns false if another reader has removed or replaced it.</summary>
    private static async Task<bool> TryRemoveAsync(CacheGroup group, CacheKey key, FileDescription file)
    {
        CacheEntry? current = await group.Api.OpenValueOrFileAsync(key, load: false, ^0, CancellationToken.None);
        return current is { Type: EntryType.File } entry
            && FileDescription.Decode(entry.Bytes)?.Generation == file.Generation
            && await group.RemoveAsync(key, entry.Version, CancellationToken.None);
    }

    private async Task<CacheEntryStream?> OpenVersionAsync(
        CacheGroup group, ValueRead read, CacheEntry entry, CancellationToken cancellationToken)
    {
        if (groups.FindOrigin(group.Name) is not { } origin)
        {
            throw new ApiException(ApiError.WrongType, "The key holds a file. Ask a node that has the group's origin.");
        }

        // 1. The owner's description is of no use if this node has another origin, as during a change of the
        //    configuration, or its own copy of a directory. This node then loads the key for its client alone.
        var file = FileDescription.Decode(entry.Bytes);
        if (file?.Source != IFileOrigin.HashSource(origin.Loader.Identity, read.Key))
        {
            if (!read.Load) return null;
            LoadResult own = await group.Api.L2.Unshared.LoadAsync(new(read.Key), cancellationToken);
            if (own.Status is not LoadStatus.Found) return null;

            var status = new CacheStatus(own.IsPrivate ? CacheStatusKind.Private : CacheStatusKind.Uncacheable);
            entry = entry with { Bytes = own.Bytes, Type = own.Type, ContentType = own.ContentType };
            entry = entry with { CacheStatus = status, IsStale = false, ETagVersion = StableHash.Of(own.Bytes.Span) };
            if (own.Type is not EntryType.File) return new CacheEntryStream(entry, read.Range.Start);
            file = FileDescription.Decode(own.Bytes)!;
        }

        // 2. A description that was not stored gets another version with each load, so the file decides the ETag.
        if (entry.Status is CacheEntryStatus.Uncacheable)
        {
            entry = entry with { ETagVersion = (ulong)file.Version ^ StableHash.Of(file.Head.Span) };
        }

        // 3. Wait for the first bytes, unless the response has none.
        (long start, long end) = read.Range.Locate(file.Length);
        if (IoThreadLimits.MustLeaveToCopy(end - start)) await IoThread.LeaveAsync();
        FileDownload download = CreateDownload(group, origin, read, entry.Status, file);
        var value = new CacheEntryStream(entry with { Bytes = default, Stream = download, OmittedLength = start });
        try
        {
            bool needsBytes = start < end && read.NeedsBytes?.Invoke(value) is not false;
            bool checksEnd = !IsJustConfirmed(entry.Status) && (end - 1) / file.SliceLength > start / file.SliceLength;
            if (needsBytes) await download.StartAsync(checksEnd, cancellationToken);
            return value;
        }
        catch
        {
            await value.DisposeAsync();
            throw;
        }
    }

    private FileDownload CreateDownload(
        CacheGroup group, GroupOrigin origin, ValueRead read, CacheEntryStatus status, FileDescription file)
    {
        (long start, long end) = read.Range.Locate(file.Length);

        // A description that was not stored has no later reader, so its slices would be useless.
        bool isSliced = status is not CacheEntryStatus.Uncacheable && read.Key.Bytes.Length <= FileRange.MaxKeyLength;
        CacheGroup? slices = isSliced ? node.Api.Groups.OpenSlices(group.Name) : null;

        // An older description waits for its first slice, so that a changed file is noticed before the response starts.
        bool usesHead = end <= file.Head.Length || IsJustConfirmed(status);
        var ended = new CancellationTokenSource();
        var range = new FileRange(read.Key, file.Version, start, file.Length);
        return new FileDownload(range, origin.Acquire(), ended, time, node.Api.Tasks)
        {
            End = end,
            Head = usesHead ? file.Head : default,
            Slices = slices is null ? null : new SliceReader(slices.Api, read, file, _readAhead, time, ended.Token),
            MayLoad = read.Load,
            OnChanged = ForgetVersionAsync,
        };

        async Task ForgetVersionAsync()
        {
            if (await TryRemoveAsync(group, read.Key, file)) origin.Mismatches.Record(read.Key);
        }
    }
}
