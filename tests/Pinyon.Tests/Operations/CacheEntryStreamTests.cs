namespace Pinyon.Tests.Operations;

/// <summary>
/// Tests <see cref="CacheEntryStream"/> on a node that was created without a host or a transport.
/// </summary>
public sealed class CacheEntryStreamTests : IAsyncDisposable
{
    private readonly PinyonNode _node = new(new PinyonNodeOptions { Name = "alone", MemoryBytes = 64 << 20 });

    public static TheoryData<int> Lengths => [0, 10, 64 << 10, (64 << 10) + 1, 1 << 20];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private CacheGroup Cache => _node.GetGroup(PinyonNodeOptions.DefaultGroup);

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Theory]
    [MemberData(nameof(Lengths))]
    public async Task OpenRead_streams_the_bytes_and_metadata_of_a_value_of_any_size(int length)
    {
        byte[] value = [.. Enumerable.Range(0, length).Select(index => (byte)(index % 251))];
        await Cache.SetAsync("key", new CacheValue(value, flags: 7, TimeSpan.FromHours(1)), Token);
        CacheEntry entry = (await Cache.GetAsync("key", Token)).ShouldNotBeNull();

        await using CacheEntryStream stream = (await Cache.OpenReadAsync("key", 0, Token)).ShouldNotBeNull();
        using var copy = new MemoryStream();
        await stream.CopyToAsync(copy, bufferSize: 1000, Token);

        copy.ToArray().AsSpan().SequenceEqual(value).ShouldBeTrue();
        (stream.Length, stream.Position).ShouldBe((length, length));
        (stream.Flags, stream.Version).ShouldBe((7u, entry.Version));
        stream.TimeToLive.ShouldNotBeNull().ShouldBeGreaterThan(TimeSpan.Zero);
    }

    [Theory]
    [MemberData(nameof(Lengths))]
    public async Task A_stream_rejects_synchronous_reads_and_seeks_and_use_after_disposal(int length)
    {
        await Cache.SetAsync("key", new CacheValue(new byte[length]), Token);
        CacheEntryStream stream = (await Cache.OpenReadAsync("key", 0, Token)).ShouldNotBeNull();

        Should.Throw<NotSupportedException>(() => stream.ReadByte());
        Should.Throw<NotSupportedException>(() => stream.Position = 0);
        await stream.DisposeAsync();
        await Should.ThrowAsync<ObjectDisposedException>(() => stream.ReadAsync(new byte[1], Token).AsTask());
    }

    [Fact]
    public async Task Disposing_the_stream_of_a_removed_large_value_frees_its_memory()
    {
        await Cache.SetAsync("key", new CacheValue(new byte[1 << 20]), Token);
        CacheEntryStream stream = (await Cache.OpenReadAsync("key", 0, Token)).ShouldNotBeNull();
        (Cache.Statistics.Entries, Cache.Statistics.Evictions).ShouldBe((1, 0));
        await Cache.RemoveAsync("key", Token);
        Cache.Statistics.UsedBytes.ShouldBeGreaterThan(1 << 20);

        await stream.DisposeAsync();

        Cache.Statistics.UsedBytes.ShouldBeLessThan(1 << 20);
    }

    [Fact]
    public async Task OpenRead_returns_null_for_a_missing_key() =>
        (await Cache.OpenReadAsync("key", 0, Token)).ShouldBeNull();
}
