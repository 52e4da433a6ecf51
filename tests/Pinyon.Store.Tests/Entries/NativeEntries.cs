using Pinyon.Store.Entries;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Tests.Entries;

/// <summary>The memory of a shard without the shard itself, for tests of structures that operate on entries.</summary>
internal sealed class NativeEntries
{
    private const int PageBytes = 64 << 10;
    private const int PageCount = 1024;

    private readonly EntryBlocks _blocks;

    public NativeEntries()
    {
        var classes = new SizeClasses(PageBytes, PageCount);
        var region = new PageRegion(PageCount, PageBytes);
        Memory = new EntryMemory(region.Memory, classes);
        Pages = new SlabAllocator(new PageSource(region, 1), classes, PageCount);
        _blocks = new EntryBlocks(Memory, Pages);
    }

    public EntryMemory Memory { get; }

    public SlabAllocator Pages { get; }

    /// <summary>Writes an entry without adding it to any index or policy.</summary>
    public uint Write(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value = default, in WriteOptions options = default)
    {
        var shape = EntryShape.Create(key.Length, value.Length, in options, Memory.Classes);
        BlockPlan plan = shape.PlanBlocks(Memory.Classes);
        uint entry = _blocks.Allocate(in shape, in plan);
        Memory.WriteHeader(entry, in shape, in options, options.ExpiresAt);
        _blocks.Fill(entry, in shape, key, value);
        return entry;
    }

    public void Free(uint entry) => _blocks.Free(entry);
}
