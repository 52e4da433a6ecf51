using Microsoft.Extensions.Caching.Distributed;

namespace Pinyon.FusionCache;

/// <summary>The distributed cache of one FusionCache, which never loses the record of a removal to eviction.</summary>
/// <remarks>
/// FusionCache implements a tag removal or a clear by storing its time as an entry, the tag record. The removed entries
/// stay, and would be valid again without that record. Each record therefore has a backup in a small group that evicts
/// nothing. The original stays among the other entries, where instances of earlier releases read and write it.
/// </remarks>
/// <param name="entries">Stores the cached values.</param>
/// <param name="records">Stores the tag records, which all applications that share the group can read.</param>
/// <param name="backups">Stores the backups of the tag records, or is null if the records cannot be evicted.</param>
/// <param name="recordMarker">The text that the key of every tag record contains.</param>
/// <param name="removeAll">Removes the cached values of all caches in the group, and then all backups.</param>
/// <param name="timeout">The timeout of a synchronous call.</param>
internal sealed class TagRecordCache(
    IDistributedCache entries,
    IDistributedCache records,
    IDistributedCache? backups,
    string recordMarker,
    Func<CancellationToken, Task> removeAll,
    TimeSpan timeout)
    : IDistributedCache
{
    public Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        IsRecord(key) ? GetRecordAsync(key, token) : entries.GetAsync(key, token);

    public Task SetAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        IsRecord(key) ? SetRecordAsync(key, value, options, token) : entries.SetAsync(key, value, options, token);

    public Task RemoveAsync(string key, CancellationToken token = default) => IsRecord(key) && backups is not null
        ? Task.WhenAll(backups.RemoveAsync(key, token), records.RemoveAsync(key, token))
        : entries.RemoveAsync(key, token);

    public Task RefreshAsync(string key, CancellationToken token = default) => entries.RefreshAsync(key, token);

    public byte[]? Get(string key) => IsRecord(key) ? records.Get(key) ?? backups?.Get(key) : entries.Get(key);

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options)
    {
        if (IsRecord(key)) BlockingCall.Run(token => SetRecordAsync(key, value, options, token), timeout);
        else entries.Set(key, value, options);
    }

    public void Remove(string key)
    {
        if (IsRecord(key)) backups?.Remove(key);
        entries.Remove(key);
    }

    public void Refresh(string key) => entries.Refresh(key);

    private bool IsRecord(string key) => key.Contains(recordMarker, StringComparison.Ordinal);

    private async Task<byte[]?> GetRecordAsync(string key, CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        return await records.GetAsync(key, token) ?? (backups is null ? null : await backups.GetAsync(key, token));
    }

    private async Task SetRecordAsync(
        string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        try
        {
            if (backups is not null) await backups.SetAsync(key, value, options, token);
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.OutOfMemory)
        {
            // No record, not even this one, needs a backup once all entries that are older than it are gone.
            await removeAll(token);
        }

        await records.SetAsync(key, value, options, token);
    }
}
