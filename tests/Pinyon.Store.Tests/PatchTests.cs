using Pinyon.Store.Tests.Kit;
using Pinyon.TestKit;

namespace Pinyon.Store.Tests;

/// <summary>Tests changing ranges of a value in place, range reads and checksums.</summary>
[Collection(typeof(RunsAlone))]
public sealed class PatchTests() : StoreKit(new StoreSetup(ShardCount: 1))
{
    private static EntryKey Key => new("key"u8);

    [Theory]
    [InlineData(101, 1 << 20)]
    [InlineData(9_001, 64 << 20)]
    [InlineData(70_003, 1 << 20)]
    [InlineData(65_537, 64 << 20)]
    [InlineData(1_234_567, 64 << 20)]
    [Trait("Tier", "integration")]
    public void Patching_random_ranges_gives_the_same_result_as_writing_the_whole_value(int length, int budget)
    {
        EntryStore store = Create(budget);
        EntryStore other = Create();
        var random = new Random(length);
        byte[] value = new byte[length];
        var patch = new ValuePatch();
        for (ulong version = 1; version < 60; version++)
        {
            // Replace the entry sometimes, so that another value reuses its segments.
            if (version % 10 == 1)
            {
                random.NextBytes(value);
                store.Write(Key, value, new WriteOptions(version), 0);
            }

            ulong before = store.GetChecksum(Key, version, 0).ShouldNotBeNull();
            patch.Reset(length);
            patch.Add(length - 1, [(byte)(value[^1] + 1)]);
            for (int i = 0; i < 3; i++)
            {
                byte[] bytes = new byte[random.Next(length / 4)];
                random.NextBytes(bytes);
                patch.Add(random.Next(length - bytes.Length), bytes);
            }

            patch.ApplyTo(value);
            store.TryPatch(Key, patch.Ranges, 0, Change(version), 0).ShouldBeTrue();

            other.Write(Key, value, new WriteOptions(1), 0);
            store.GetChecksum(Key, version + 1, 0).ShouldBe(other.GetChecksum(Key, 1, 0));
            store.GetChecksum(Key, version + 1, 0).ShouldNotBe(before);
            byte[] tail = new byte[random.Next(length)];
            store.TryReadRange(Key, version + 1, length - tail.Length, tail, 0).ShouldBeTrue();
            value.AsSpan().EndsWith(tail).ShouldBeTrue();
        }

        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void A_value_grows_into_its_spare_bytes_which_read_as_zeros()
    {
        EntryStore store = Create();
        EntryStore other = Create();
        store.Write(Key, [.. Enumerable.Repeat((byte)9, 80_003)], new WriteOptions(1), 0);
        store.Remove(Key, default, 0);
        byte[] value = new byte[70_003];
        store.BeginWrite(Key, value.Length + 10_000, 0, out UncommittedEntry? entry);
        entry!.SpareBytes = 10_000;
        entry.Append(value);
        store.Write(entry, new WriteOptions(1), 0);

        ulong version = 1;
        foreach (int added in new[] { 1, 3, 1, 8, 100, 9_887 })
        {
            value = [.. value, .. new byte[added - 1], 7];
            store.TryPatch(Key, new PatchRanges(value.Length - 1, [7]), 0, Change(version++), 0, added).ShouldBeTrue();

            other.Write(Key, value, new WriteOptions(1), 0);
            store.GetChecksum(Key, version, 0).ShouldBe(other.GetChecksum(Key, 1, 0));
            store.Get("key").ShouldBe(other.Get("key"));
        }

        store.TryPatch(Key, default, 0, Change(version), 0, addedBytes: 1).ShouldBeFalse();
        store.CheckConsistency().ShouldBeEmpty();
    }

    [Fact]
    public void A_patch_fails_on_a_pinned_value_or_a_wrong_version_or_a_bad_range()
    {
        EntryStore store = Create();
        store.Put("key", "pine", new WriteOptions(1));

        store.TryPatch(Key, new PatchRanges(0, "w"u8), 0, Change(2), 0).ShouldBeFalse();
        store.TryPatch(Key, new PatchRanges(2, "ne"u8), 1, Change(1), 0).ShouldBeFalse();
        store.TryPin(Key, 0, out EntryPin? pin).ShouldBeTrue();
        using (pin) store.TryPatch(Key, new PatchRanges(0, "w"u8), 0, Change(1), 0).ShouldBeFalse();

        store.Get("key").ShouldBe("pine");
        store.TryPatch(Key, new PatchRanges(1, "l"u8), 1, Change(1), 0).ShouldBeTrue();
        store.Get("key").ShouldBe("pile");
    }

    [Fact]
    public void Peeking_at_the_start_of_a_contended_large_value_does_not_copy_the_rest()
    {
        EntryStore store = Create();
        store.Write(Key, new byte[9 << 20], new WriteOptions(1), 0);
        var sink = new PatchingSink(store);

        long before = Allocations.OnThisThread();
        store.Peek(Key, 0, ref sink).ShouldBe(ReadStatus.Found);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(1 << 20);
        sink.Start[0].ShouldBe((byte)(sink.Version - 1));
    }

    private static WriteOptions Change(ulong version) =>
        new(version + 1, When: Condition.IfVersion, ExpectedVersion: version);

    /// <summary>Reads a value's first byte, and defeats every lock-free attempt by patching that byte.</summary>
    private struct PatchingSink(EntryStore store) : IEntrySink
    {
        public readonly byte[] Start = new byte[1];
        public ulong Version;

        public static bool AllowsTruncation => true;

        public readonly Span<byte> Reserve(scoped in EntryInfo info)
        {
            store.TryPatch(Key, new PatchRanges(0, [(byte)info.Version]), 0, Change(info.Version), 0);
            return Start;
        }

        public void Commit(scoped in EntryInfo info) => Version = info.Version;
    }
}
