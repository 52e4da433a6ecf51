using System.Buffers;
using Pinyon.Scans;
using Pinyon.Testing;
using Pinyon.TestKit;
using Pinyon.Tests.NearCaching;
using Pinyon.Values;
using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests;

/// <summary>Tests that an entry keeps its data type wherever it goes, and that only strings can be read.</summary>
public sealed class EntryTypeTests
{
    private static readonly CacheValue Value = new("1"u8.ToArray());

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(100_000, false)]
    public void String_reads_and_updates_of_a_hash_fail_and_change_nothing(int length, bool hasLoader) => Run(
        options => options.Loader = hasLoader ? (key, _, _) => new(LoadResult.Found(key.Bytes)) : null,
        async cluster =>
        {
            await cluster.GetRemoteGroup("k").SetHashAsync("k", length);
            CacheEntryInfo before = (await cluster.GetGroups()[0].TouchAsync("k")).ShouldNotBeNull();
            (before.Type, before.Length).ShouldBe((EntryType.Hash, length));

            foreach (CacheGroup group in cluster.GetGroups())
            {
                await ShouldBeWrongTypeAsync(group.GetAsync("k"));
                await ShouldBeWrongTypeAsync(group.GetIfPresentAsync("k"));
                await ShouldBeWrongTypeAsync(group.OpenReadAsync("k"));
                await ShouldBeWrongTypeAsync(group.CopyToAsync("k", new ArrayBufferWriter<byte>()));
                await ShouldBeWrongTypeAsync(group.GetOrLeaseAsync("k", TimeSpan.FromSeconds(1)));
                await ShouldBeWrongTypeAsync(
                    group.Api.L2.ReadAsync(new("k", IsForL1: false), default));
                await ShouldBeWrongTypeAsync(group.IncrementAsync("k"));
                ((await group.GetManyAsync(["k", "other"]))[0].Error?.Failure).ShouldBe(CacheFailure.WrongType);
                (await group.TouchAsync("k")).ShouldBe(before);
            }
        });

    [Fact]
    public void A_hash_can_be_expired_or_overwritten_or_removed() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetRemoteGroup("k");
        await group.SetHashAsync("k");

        (await group.ExpireAsync("k", TimeSpan.FromHours(1))).ShouldBeTrue();
        ((await group.TouchAsync("k"))?.Type).ShouldBe(EntryType.Hash);
        (await group.TrySetAsync("k", Value, WriteCondition.IfAbsent)).IsStored.ShouldBeFalse();
        await group.SetAsync("k", Value);
        (await group.IncrementAsync("k")).ShouldBe(2);
        await group.SetHashAsync("k");
        (await group.RemoveAsync("k")).ShouldBeTrue();
    });

    [Fact]
    public async Task A_string_read_of_a_near_cached_hash_fails_without_a_peer_request()
    {
        await using var cluster = new NearCacheCluster();
        await cluster.On('a').SetHashAsync(cluster.Key);
        await ShouldBeWrongTypeAsync(cluster.On('b').GetIfPresentAsync(cluster.Key, Token));

        await ShouldBeWrongTypeAsync(cluster.On('b').GetIfPresentAsync(cluster.Key, Token));
        IReadOnlyList<BatchGetResult> batch = await cluster.On('b').GetManyAsync([cluster.Key], Token);

        (batch[0].Error?.Failure).ShouldBe(CacheFailure.WrongType);
        cluster.NearCacheStatisticsOf('b').Hits.ShouldBe(2);
    }

    [Theory]
    [InlineData(10)]
    [InlineData(100_000)]
    public void A_hash_keeps_its_type_through_hinted_handoff_and_migration_and_a_crash(int length) => Run(
        options => options.ReplicaCount = 1,
        async cluster =>
        {
            CacheKey[] keys = CreateKeys(20);
            VirtualNode absent = cluster.Nodes[2];
            cluster.Partition(absent);
            foreach (CacheKey key in keys) await cluster.GetGroups()[0].GetAsync(key); // Detects the partition.
            foreach (CacheKey key in keys) await cluster.GetGroups()[0].SetHashAsync(key, length);

            await cluster.HealAsync();
            await cluster.AddAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            cluster.Kill(cluster.Nodes[0]);

            foreach (CacheKey key in keys)
            {
                CacheEntryInfo? info = await cluster.GetGroups()[0].TouchAsync(key);
                (info?.Type, info?.Length).ShouldBe((EntryType.Hash, length));
            }
        });

    [Fact]
    public void A_key_scan_filters_by_type_and_an_entry_scan_returns_only_strings() => Run(async cluster =>
    {
        CacheGroup group = cluster.GetGroups()[0];
        CacheKey[] keys = CreateKeys(30);
        foreach (CacheKey key in keys[..10]) await group.SetHashAsync(key);
        foreach (CacheKey key in keys[10..20]) await group.SetAsync(key, Value);
        foreach (CacheKey key in keys[20..]) await group.SetAsync(key, Value with { Tags = ["tag"] });

        (await ScanAsync(group, type: null)).ShouldBe(keys, ignoreOrder: true);
        (await ScanAsync(group, EntryType.Hash)).ShouldBe(keys[..10], ignoreOrder: true);
        (await ScanAsync(group, EntryType.String)).ShouldBe(keys[10..], ignoreOrder: true);
        (await ScanAsync(group, EntryType.List)).ShouldBeEmpty();

        List<CacheKey> exported = [];
        ScanCursor cursor = default;
        foreach (VirtualNode _ in cluster.Nodes)
        {
            EntryScanPage page = await group.Api.Scanner.ExportAsync(cursor, count: 1000);
            exported.AddRange(page.Entries.Select(entry => entry.Key));
            cursor = page.Next;
        }

        exported.ShouldBe(keys[10..], ignoreOrder: true);
    });

    private static async Task<List<CacheKey>> ScanAsync(CacheGroup group, EntryType? type)
    {
        List<CacheKey> keys = [];
        ulong cursor = 0;
        do
        {
            (List<ReadOnlyMemory<byte>> page, cursor, _) =
                await group.Api.Lister.ListAsync(cursor, count: 1000, pattern: default, type, CancellationToken.None);
            keys.AddRange(page.Select(key => new CacheKey(key)));
        }
        while (cursor != 0);

        return keys;
    }

    private static async Task ShouldBeWrongTypeAsync<T>(ValueTask<T> call) =>
        (await Assert.ThrowsAsync<CacheException>(async () => await call)).Failure.ShouldBe(CacheFailure.WrongType);
}
