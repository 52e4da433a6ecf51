using System.Buffers;
using Microsoft.Extensions.Caching.Distributed;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>Additional conformance tests for caches that accept buffers and copy the bytes.</summary>
public abstract class BufferCacheKit : DistributedCacheKit
{
    private IBufferDistributedCache NextWithBuffers => (IBufferDistributedCache)Next;

    [Theory]
    [MemberData(nameof(WaysAndLengths))]
    public async Task Set_copies_its_input_and_TryGet_appends_to_the_destination(bool blocks, int length)
    {
        byte[] expected = [9, .. Segments.Bytes(length)];
        byte[] value = expected[1..];
        if (blocks) NextWithBuffers.Set("key", Segments.InTwo(value), new());
        else await NextWithBuffers.SetAsync("key", Segments.InTwo(value), new(), Token);
        Array.Clear(value);

        for (int i = 0; i < 3; i++)
        {
            var destination = new ArrayBufferWriter<byte>();
            destination.Write(expected.AsSpan(0, 1));
            (await TryGetAsync(blocks, destination)).ShouldBeTrue();
            destination.WrittenSpan.SequenceEqual(expected).ShouldBeTrue();
        }
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task TryGet_writes_nothing_for_a_missing_key(bool blocks)
    {
        var destination = new ArrayBufferWriter<byte>();

        (await TryGetAsync(blocks, destination)).ShouldBeFalse();

        destination.WrittenCount.ShouldBe(0);
    }

    [Theory]
    [MemberData(nameof(WaysAndLengths))]
    public async Task TryGet_renews_a_sliding_expiration(bool blocks, int length)
    {
        await SetAsync(blocks, new() { SlidingExpiration = TimeSpan.FromHours(3) }, new byte[length]);
        await PassAsync(TimeSpan.FromHours(2));

        await TryGetAsync(blocks, new());

        (await IsThereAfterAsync(blocks, 2, 4)).ShouldBe([true, false]);
    }

    [Fact]
    public async Task Mutating_a_written_or_returned_array_does_not_change_the_entry()
    {
        byte[] value = [1];
        await Next.SetAsync("key", value, Token);

        for (int i = 0; i < 4; i++)
        {
            value[0] = 2;
            value = (await Next.GetAsync("key", Token))!;
            value.ShouldBe([1]);
        }
    }

    [Fact]
    public async Task Calls_with_a_cancelled_token_throw_and_change_nothing()
    {
        var cancelled = new CancellationToken(canceled: true);
        await Next.SetAsync("key", [1], Token);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Next.GetAsync("key", cancelled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Next.SetAsync("key", [2], cancelled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Next.RefreshAsync("key", cancelled));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Next.RemoveAsync("key", cancelled));

        (await Next.GetAsync("key", Token)).ShouldBe([1]);
    }

    private async Task<bool> TryGetAsync(bool blocks, ArrayBufferWriter<byte> destination) => blocks
        ? NextWithBuffers.TryGet("key", destination)
        : await NextWithBuffers.TryGetAsync("key", destination, Token);
}
