using Pinyon.Store.Tests.Kit;

namespace Pinyon.Store.Tests;

public sealed class EntryKeyTests
{
    [Fact]
    public void The_hash_of_the_empty_key_is_zero() => new EntryKey([]).Hash.ShouldBe(0UL);

    [Theory]
    [InlineData(EntryKey.MaxLength + 1)]
    public void Creating_a_key_with_an_invalid_length_throws(int length)
    {
        Should.Throw<ArgumentOutOfRangeException>(() => { _ = new EntryKey(new byte[length]); });
        Should.Throw<ArgumentOutOfRangeException>(() => { _ = new EntryKey(new byte[length], hash: 1); });
    }

    [Fact]
    public void A_key_built_with_a_precomputed_hash_finds_the_same_entry()
    {
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 1 << 20 });
        store.Put("key", "value");
        byte[] copy = "key".Bytes();
        ulong carried = new EntryKey(copy).Hash;

        var sink = new CopySink();
        store.Read(new EntryKey(copy, carried), 0, ref sink).ShouldBe(ReadStatus.Found);

        sink.Value.ShouldBe("value".Bytes());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(EntryKey.MaxLength)]
    public void A_key_of_any_valid_length_keeps_its_full_length(int length)
    {
        byte[] bytes = new byte[length];

        new EntryKey(bytes).Bytes.Length.ShouldBe(length);
    }
}
