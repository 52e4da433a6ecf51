using Pinyon.Store.Entries;
using Pinyon.Store.Tracking;

namespace Pinyon.Store.Shards;

/// <summary>
/// Exports and imports the usage of a shard's entries (access frequency and remaining idle time), so that the copies of
/// an entry in several stores are evicted and expire alike.
/// </summary>
/// <param name="shardLock">The shard's lock.</param>
/// <param name="readBuffer">The buffered reads, which reach the read log when they are drained.</param>
/// <param name="registry">The shard's entries and the data structures that track them.</param>
/// <param name="shardBits">The base-2 logarithm of the number of shards, among which the limits are divided.</param>
internal sealed class UsageAccessor(OrderedLock shardLock, ReadBuffer readBuffer, EntryRegistry registry, int shardBits)
{
    /// <summary>The maximum number of logged hits that one call takes from a store.</summary>
    private const int MaxHitsPerCall = 2_048;

    /// <summary>The maximum number of logged idle restarts that one call takes from a store.</summary>
    private const int MaxIdleRestartsPerCall = 16_384;

    /// <summary>The total key size, in bytes, at which one call takes no more reads from a store.</summary>
    private const int MaxKeyBytesPerCall = 1 << 20;

    private readonly ReadLog _log = registry.ReadLog;

    /// <inheritdoc cref="EntryStore.GetUsage"/>
    public EntryUsage? Get(scoped EntryKey key, long now)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            return entry == 0 ? null : GetLocked(entry, now);
        }
    }

    /// <inheritdoc cref="EntryStore.MergeUsage"/>
    public bool Merge(scoped EntryKey key, ulong version, EntryUsage usage, long now)
    {
        using (shardLock.Enter())
        {
            uint entry = registry.FindLive(key, now);
            if (entry == 0) return false;
            if (registry.Memory.Version(entry) != version) return registry.Memory.Version(entry) > version;
            if (usage.IdleRemaining > 0) registry.ExtendIdleTime(entry, usage.IdleRemaining, now);
            if (usage.Frequency > AccessFrequency.Never) registry.Policy.Promote(entry, usage.Frequency);
            return true;
        }
    }

    public void SetLogging(bool isEnabled)
    {
        using (shardLock.Enter()) _log.IsEnabled = isEnabled;
    }

    public void StartLogPeriod()
    {
        using (shardLock.Enter()) _log.StartPeriod();
    }

    /// <summary>Moves this shard's share of one batch of logged reads to <paramref name="target"/>.</summary>
    public void TakeLoggedReads(long now, List<LoggedRead> target)
    {
        using (shardLock.Enter())
        {
            registry.ThrowIfClosed();
            readBuffer.DrainAll(registry.Policy, registry.HotKeys, registry.Index, now);
        }

        int keyBytes = 0;
        Take(MaxIdleRestartsPerCall >> shardBits, isIdleRestart: true);
        Take(MaxHitsPerCall >> shardBits, isIdleRestart: false);

        // Locks the shard for one key at a time, so that no writer waits for the whole batch.
        void Take(int maxCount, bool isIdleRestart)
        {
            for (int i = 0; i < maxCount && keyBytes < MaxKeyBytesPerCall >> shardBits; i++)
            {
                using (shardLock.Enter())
                {
                    bool isTaken = isIdleRestart ? _log.TryTakeIdleRestart(out ulong hash) : _log.TryTakeHit(out hash);
                    if (!isTaken) return;
                    if (DescribeLocked(hash, now) is not { } read) continue;
                    keyBytes += read.Key.Length;
                    target.Add(read with { IsIdleRestart = isIdleRestart });
                }
            }
        }
    }

    // Returns the current state of a logged entry, or null if the entry no longer exists.
    private LoggedRead? DescribeLocked(ulong hash, long now)
    {
        registry.ThrowIfClosed();
        EntryMemory memory = registry.Memory;
        uint entry = registry.Index.FindByHash(hash);
        if (entry == 0 || memory.IsTombstone(entry) || memory.GetExpirationOrNever(entry) <= now) return null;

        EntryUsage usage = GetLocked(entry, now);
        if (usage.Frequency is not AccessFrequency.Repeatedly)
        {
            // Log the entry's next hit too, because that hit will raise its frequency.
            _log.AllowRepeat(hash);
            usage = usage with { Frequency = AccessFrequency.Once };
        }

        EntryShape shape = memory.ReadShape(entry);
        byte[] key = new byte[shape.KeyLength];
        _ = new PayloadReader(memory, entry, in shape).TryCopyTo(key);
        return new LoggedRead(key, memory.Version(entry), usage);
    }

    private EntryUsage GetLocked(uint entry, long now)
    {
        EntryMemory memory = registry.Memory;
        long timeToIdle = memory.ReadInfo(entry, memory.ReadShape(entry)).TimeToIdle;
        long idleRemaining = Math.Min(timeToIdle, memory.GetExpirationOrNever(entry) - now);
        return new EntryUsage(registry.Policy.GetAccessFrequency(entry), idleRemaining);
    }
}
