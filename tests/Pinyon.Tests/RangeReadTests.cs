using static Pinyon.Tests.GroupCluster;

namespace Pinyon.Tests;

/// <summary>Tests streams that start within a value.</summary>
public sealed class RangeReadTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(1000)]
    [InlineData(300_000)]
    public void OpenRead_returns_the_rest_of_the_value_from_any_position(int length) => Run(async cluster =>
    {
        byte[] bytes = CreateBytes(length);
        await cluster.GetGroups()[0].SetAsync("k", new CacheValue(bytes) { ContentType = "video/mp4" });
        (Index Start, int Position)[] cases =
        [
            (0, 0), (700, Math.Min(700, length)), (length / 2, length / 2), (int.MaxValue, length),
            (^0, length), (^5, Math.Max(length - 5, 0)), (^int.MaxValue, 0),
        ];

        foreach (CacheGroup group in cluster.GetGroups())
        {
            foreach ((Index start, int position) in cases)
            {
                await ShouldStreamAsync(await group.Api.OpenAtAsync("k", load: false, start), bytes, position);
            }
        }
    });

    [Theory]
    [InlineData(1000)]
    [InlineData(300_000)]
    public void OpenRead_loads_a_missing_key_unless_loading_is_turned_off(int length) => Run(
        options => options.Loader = (_, _, _) => new(LoadResult.Found(CreateBytes(length))),
        async cluster =>
        {
            foreach (CacheGroup group in cluster.GetGroups())
            {
                await group.RemoveAsync("k");
                (await group.Api.OpenAtAsync("k", load: false, 0)).ShouldBeNull();

                await ShouldStreamAsync(await group.OpenReadAsync("k", 600), CreateBytes(length), 600);

                (await group.GetIfPresentAsync("k")).ShouldNotBeNull().Bytes.Length.ShouldBe(length);
            }
        });

    private static async Task ShouldStreamAsync(CacheEntryStream? opened, byte[] whole, int position)
    {
        await using CacheEntryStream stream = opened.ShouldNotBeNull();
        (stream.Length, stream.Position).ShouldBe((whole.Length, position));
        byte[] buffer = new byte[whole.Length + 1];
        int count = 0;
        for (int read; (read = await stream.ReadAsync(buffer.AsMemory(count))) > 0;) count += read;
        buffer.AsSpan(0, count).SequenceEqual(whole.AsSpan(position)).ShouldBeTrue($"from {position}");
    }
}
