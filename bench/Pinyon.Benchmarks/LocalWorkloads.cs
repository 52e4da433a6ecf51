using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.Caching.Memory;
using Pinyon.Store;

namespace Pinyon.Benchmarks;

/// <summary>Operations on Pinyon's storage engine, and on the in-process collections of .NET.</summary>
internal static class LocalWorkloads
{
    private const long StoreBudgetBytes = 16 << 20;

    /// <summary>The number of entries that fill about 85% of the store.</summary>
    private const int NearlyFullCount = 90_000;

    private static readonly string[] TextKeys = [.. Keys.All.Take(Keys.Count)];
    private static readonly byte[][] ByteKeys = [.. TextKeys.Select(key => Encoding.ASCII.GetBytes(key))];
    private static readonly byte[] Value = new byte[Keys.ValueBytes];

    public static Workload Create(string name) => name switch
    {
        "dictionary-get" => CreateDictionaryGets(),
        "dictionary-copy" => CreateDictionaryCopies(),
        "memorycache-get" => CreateMemoryCacheGets(CreateMemoryCache()),
        "memorycache-copy" => CreateMemoryCacheCopies(CreateMemoryCache()),
        "memorycache-set" => CreateMemoryCacheSets(CreateMemoryCache()),
        "store-get" => CreateStoreGets(CreateStore()),
        "store-full-get" => CreateNearlyFullStoreGets(),
        "store-set" => CreateStoreSets(CreateStore()),
        "store-insert" => CreateStoreInserts(CreateStore()),
        _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
    };

    private static Workload CreateDictionaryGets()
    {
        var dictionary = new ConcurrentDictionary<string, byte[]>(
            TextKeys.Select(key => KeyValuePair.Create(key, new byte[Keys.ValueBytes])), StringComparer.Ordinal);
        return Workload.Create(TextKeys, key => new ValueTask<byte[]>(dictionary[key]));
    }

    /// <summary>Creates a workload for any number of callers, which copies each value as the store does.</summary>
    private static Workload CreateDictionaryCopies()
    {
        string[] keys = [.. Keys.All.Take(NearlyFullCount)];
        var dictionary = new ConcurrentDictionary<string, byte[]>(
            Keys.All.Take(NearlyFullCount).Select(key => KeyValuePair.Create(key, new byte[Keys.ValueBytes])),
            StringComparer.Ordinal);
        return Workload.Create(keys, key =>
        {
            Span<byte> buffer = stackalloc byte[Keys.ValueBytes];
            dictionary[key].AsSpan().CopyTo(buffer);
            return new ValueTask<string?>(buffer[^1] == 0 ? key : null);
        });
    }

    /// <summary>Creates a workload for any number of callers, in which the eviction policy orders the hits.</summary>
    private static Workload CreateNearlyFullStoreGets()
    {
        byte[][] keys = [.. Keys.All.Take(NearlyFullCount).Select(key => Encoding.ASCII.GetBytes(key))];
        EntryStore store = CreateStore();
        Array.ForEach(keys[Keys.Count..], key => Write(store, key));
        return Workload.Create(keys, key =>
        {
            Span<byte> buffer = stackalloc byte[Keys.ValueBytes];
            var sink = new BufferSink(buffer);
            bool found = store.Read(new EntryKey(key), 0, ref sink) == ReadStatus.Found;
            return new ValueTask<byte[]?>(found ? key : null);
        });
    }

    private static MemoryCache CreateMemoryCache()
    {
        var cache = new MemoryCache(new MemoryCacheOptions());
        Array.ForEach(TextKeys, key => cache.Set(key, new byte[Keys.ValueBytes]));
        return cache;
    }

    private static Workload CreateMemoryCacheGets(MemoryCache cache) =>
        Workload.Create(TextKeys, key => new ValueTask<object?>(cache.Get(key)));

    private static Workload CreateMemoryCacheCopies(MemoryCache cache) =>
        Workload.Create(TextKeys, key => new ValueTask<byte[]>(cache.Get<byte[]>(key).AsSpan().ToArray()));

    private static Workload CreateMemoryCacheSets(MemoryCache cache) =>
        Workload.Create(TextKeys, key => new ValueTask<byte[]>(cache.Set(key, Value)));

    private static EntryStore CreateStore()
    {
        var store = new EntryStore(new StoreOptions { BudgetBytes = StoreBudgetBytes, MaxValueBytes = 1 << 20 });
        Array.ForEach(ByteKeys, key => Write(store, key));
        return store;
    }

    private static Workload CreateStoreGets(EntryStore store)
    {
        byte[] buffer = new byte[Keys.ValueBytes];
        return Workload.Create(ByteKeys, key =>
        {
            var sink = new BufferSink(buffer);
            bool found = store.Read(new EntryKey(key), 0, ref sink) == ReadStatus.Found;
            return new ValueTask<byte[]?>(found ? buffer : null);
        });
    }

    private static Workload CreateStoreSets(EntryStore store) =>
        Workload.Create(ByteKeys, key => new ValueTask<WriteResult>(Write(store, key)));

    /// <summary>Creates a workload that writes new keys. The warm-up fills the store, so each write evicts.</summary>
    private static Workload CreateStoreInserts(EntryStore store)
    {
        long counter = 0;
        byte[] newKey = [.. ByteKeys[0]];
        return Workload.Create([newKey], key =>
        {
            BinaryPrimitives.WriteInt64LittleEndian(key, counter++);
            return new ValueTask<WriteResult>(Write(store, key));
        });
    }

    private static WriteResult Write(EntryStore store, byte[] key) => store.Write(new EntryKey(key), Value, default, 0);
}
