using System.Buffers.Binary;
using System.Text;
using Pinyon.Store;

namespace Pinyon.Benchmarks;

/// <summary>Operations on Pinyon's storage engine, for the comparison with a baseline.</summary>
internal static class StoreWorkloads
{
    private const long StoreBudgetBytes = 16 << 20;

    private static readonly byte[][] ByteKeys =
        [.. Keys.All.Take(Keys.Count).Select(key => Encoding.ASCII.GetBytes(key))];

    private static readonly byte[] Value = new byte[Keys.ValueBytes];

    public static Workload Create(string name) => name switch
    {
        "store-get" => CreateStoreGets(CreateStore()),
        "store-insert" => CreateStoreInserts(CreateStore()),
        _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
    };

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
