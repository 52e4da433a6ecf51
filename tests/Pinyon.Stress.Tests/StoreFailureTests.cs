using System.Runtime.CompilerServices;
using Pinyon.Store;
using Pinyon.Store.Pages;

namespace Pinyon.Stress.Tests;

/// <summary>Tests that no exception leaves a shard half changed and in use.</summary>
public sealed class StoreFailureTests
{
    public const string FullHeapCommand = "full-heap";
    public const string FailedWriteCommand = "failed-write";

    private const long Now = 1;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_store_keeps_working_if_its_eviction_policy_gets_no_memory()
    {
        await using RunningProcess process = Program.Start("DOTNET_GCHeapHardLimit=0x4000000", FullHeapCommand);

        (await process.ExitAsync(Token)).ShouldBe(0, process.Output);
    }

    [Fact]
    public async Task An_exception_in_the_middle_of_a_write_stops_the_process()
    {
        await using RunningProcess process = Program.Start("DOTNET_DbgEnableMiniDump=0", FailedWriteCommand);

        (await process.ExitAsync(Token)).ShouldNotBe(0);
        process.Output.ShouldContain("A write to the store has failed halfway");
        process.Output.ShouldContain(nameof(IndexOutOfRangeException));
    }

    /// <summary>Adds entries while the managed heap has no space for a large array, and checks the store.</summary>
    internal static int RunWithFullHeap()
    {
        const int Entries = 400_000;
        var options = new StoreOptions { BudgetBytes = 32 << 20, Eviction = EvictionPolicyKind.MidpointLru };
        using var store = new EntryStore(options, shardCount: 1);
        List<byte[]> ballast = new(capacity: 100);
        Should.Throw<OutOfMemoryException>(() =>
        {
            while (true) ballast.Add(new byte[1 << 20]);
        });
        ballast.RemoveAt(0);

        // The policy's table for this many entries needs 4 MB.
        Span<byte> key = stackalloc byte[sizeof(int)];
        for (int i = 0; i < Entries; i++)
        {
            BitConverter.TryWriteBytes(key, i);
            store.Write(new EntryKey(key), [], new WriteOptions(1), Now);
        }

        ballast.Clear();
        List<string> errors = [];
        store.InspectShards(shard => new ShardConsistencyChecker(shard, errors).Run());
        errors.ShouldBeEmpty();
        store.Statistics.Entries.ShouldBe(Entries);
        return 0;
    }

    /// <summary>Damages a shard so that freeing an entry throws, and then removes an entry.</summary>
    internal static int RunFailedWrite()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 2 << 20 }, shardCount: 1);
        store.Write(new EntryKey("large"u8), new byte[100_000], new WriteOptions(1), Now);
        store.InspectShards(static shard =>
        {
            foreach (ref PageState page in GetPages(shard.Allocator).AsSpan()) page.SizeClass = short.MaxValue;
        });
        Should.Throw<Exception>(() => store.Remove(new EntryKey("large"u8), new WriteOptions(2), Now));
        return 0;
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_pages")]
    private static extern ref PageState[] GetPages(SlabAllocator allocator);
}
