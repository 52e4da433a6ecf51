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

    private static readonly string[] TextKeys = [.. Keys.All.Take(Keys.Count)];
    private static readonly byte[][] ByteKeys = [.. TextKeys.Select(key => Encoding.ASCII.GetBytes(key))];
    private static readonly byte[] Value = new byte[Keys.ValueBytes];

    public static Workload Create(string name) => name switch
    {
        "dictionary-get" => CreateDictionaryGets(),
        "memorycache-get" => CreateMemoryCacheGets(CreateMemoryCache()),
        "memorycache-set" => CreateMemoryCacheSets(CreateMemoryCache()),
        "store-get" => CreateStoreGets(CreateStore()),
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

    private static MemoryCache CreateMemoryCache()
    {
        var cache = new MemoryCache(new MemoryCacheOptions());
        Array.ForEach(TextKeys, key => cache.Set(key, new byte[Keys.ValueBytes]));
        return cache;
    }

    private static Workload CreateMemoryCacheGets(MemoryCache cache) =>
        Workload.Create(TextKeys, key => new ValueTask<object?>(cache.Get(key)));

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
