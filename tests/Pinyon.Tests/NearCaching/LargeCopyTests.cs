using Pinyon.Messages;
using Pinyon.Ordering;
using Pinyon.Requests;
using Pinyon.TestKit;
using Pinyon.Tests.Migration;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.NearCaching;

/// <summary>Tests the near-cache copies that b keeps of large values that a owns.</summary>
public sealed class LargeCopyTests
{
    private const int Length = 100_000;

    private static readonly CacheKey Key = ChangingCluster.KeyOf(("abc", 'a'));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_hot_large_value_is_read_from_its_owner_once(bool streams) => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);

        for (int i = 0; i < 10; i++)
        {
            ReadOnlyMemory<byte> read =
                streams ? await ReadAsync(cluster) : (await cluster.On('b').GetAsync(Key))!.Value.Bytes;
            read.Span.SequenceEqual(CreateValue(fill: 1)).ShouldBeTrue();
        }

        OwnerReads(cluster).ShouldBe(1);
        cluster.On('b').Statistics.NearCache.Hits.ShouldBe(9);
    });

    [Fact]
    public void A_copy_serves_ranges_lengths_and_pipelines() => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);
        await ReadAsync(cluster);

        (await ReadAsync(cluster, start: ^10)).ShouldBe(CreateValue(fill: 1)[^10..]);
        await using (CacheEntryStream? end = await cluster.On('b').OpenReadAsync(Key, ^0))
        {
            (end!.Position, end.Length, end.ContentType).ShouldBe((Length, Length, "image/png"));
        }

        (await cluster.On('b').GetManyAsync([Key], maxBytes: 10))[0].OmittedLength.ShouldBe(Length);
        OrderedBatch pipeline = cluster.On('b').Api.CreateBatch(1, maxValueBytes: 1 << 20, holdsMisses: false);
        ItemOutcome outcome = await pipeline.GetOutcomeAsync(pipeline.AddLoad(Key), CancellationToken.None);
        await using (Stream stream = outcome.Stream.ShouldNotBeNull()) stream.Length.ShouldBe(Length);
        OwnerReads(cluster).ShouldBe(1);
    });

    [Fact]
    public void A_write_ends_the_copy_but_not_the_streams_that_read_it() => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);
        await ReadAsync(cluster);
        await using CacheEntryStream old = await OpenAsync(cluster);

        await SetAsync(cluster, fill: 2);

        (await ReadAsync(cluster))[0].ShouldBe((byte)2);
        (await ReadToEndAsync(old)).AsSpan().SequenceEqual(CreateValue(fill: 1)).ShouldBeTrue();
    });

    [Theory]
    [InlineData("delete")]
    [InlineData("tag")]
    [InlineData("clear")]
    public void A_value_that_is_removed_while_it_arrives_is_not_served_again(string removal) => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);
        await using CacheEntryStream arriving = await OpenAsync(cluster);

        if (removal is "delete") await cluster.On('c').RemoveAsync(Key);
        else await (removal is "tag" ? cluster.On('c').RemoveByTagAsync("tree") : cluster.On('c').ClearAsync());
        await ReadToEndAsync(arriving);

        (await cluster.On('b').OpenReadAsync(Key)).ShouldBeNull();
    });

    [Fact]
    public void A_range_and_a_reader_that_stops_early_leave_no_copy() => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);

        await ReadAsync(cluster, start: 1);
        await using (CacheEntryStream stream = await OpenAsync(cluster))
        {
            (await stream.ReadAsync(new byte[1000])).ShouldBePositive();
        }

        cluster.On('b').Statistics.NearCache.Entries.ShouldBe(0);
        await ReadAsync(cluster);
        cluster.On('b').Statistics.NearCache.Entries.ShouldBe(1);
    });

    [Fact]
    public void A_stalled_reader_keeps_its_stream_and_lets_another_reader_make_the_copy() => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);
        await using CacheEntryStream stalled = await OpenAsync(cluster);
        await cluster.PassAsync(1_500);

        await ReadAsync(cluster);

        cluster.On('b').Statistics.NearCache.Entries.ShouldBe(1);
        (await ReadToEndAsync(stalled)).AsSpan().SequenceEqual(CreateValue(fill: 1)).ShouldBeTrue();
    });

    [Fact]
    public void A_value_above_the_limit_for_one_entry_is_always_read_from_its_owner() => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1, length: 3 << 20);

        for (int i = 0; i < 2; i++) (await ReadAsync(cluster)).Length.ShouldBe(3 << 20);

        OwnerReads(cluster).ShouldBe(2);
    });

    [Theory]
    [InlineData(1_000_000, true)]
    [InlineData(Length, false)]
    public void Five_reads_a_second_make_a_megabyte_hot(int length, bool isHot) => Run(
        async cluster =>
        {
            await SetAsync(cluster, fill: 1, length);
            for (int i = 0; i < 40; i++)
            {
                await using (CacheEntryStream stream = await OpenAsync(cluster)) stream.Length.ShouldBe(length);
                await cluster.PassAsync(200);
            }

            await ReadAsync(cluster);

            cluster.On('b').Statistics.NearCache.Entries.ShouldBe(isHot ? 1 : 0);
        },
        hotReads: new GroupOptions { Name = "default" }.NearCacheMinReadsPerSecond);

    [Fact]
    public void A_member_may_copy_a_streamed_value() => Run(async cluster =>
    {
        await SetAsync(cluster, fill: 1);
        var header = new PeerHeader(0, 0, IsRedirected: false, NotAfter: 0)
        {
            Sender = "b",
            UsesNearCache = true,
            RequestsLease = true,
            RingChecksum = cluster['a'].View.RingChecksum,
        };
        PeerRequest get = new(PeerOperation.Get, "default", header, [new(Key)]);

        using PeerReply reply = await cluster['a'].Handler.HandleAsync(get, CancellationToken.None);

        reply.IsStreamed.ShouldBeTrue();
        reply.Results[0].NearCacheMilliseconds.ShouldBePositive();
    });

    private static byte[] CreateValue(byte fill, int length = Length)
    {
        var value = new byte[length];
        new Random(fill).NextBytes(value);
        value[0] = fill;
        return value;
    }

    private static Task SetAsync(ChangingCluster cluster, byte fill, int length = Length) => cluster.On('a')
        .SetAsync(Key, new CacheValue(CreateValue(fill, length)) { ContentType = "image/png", Tags = ["tree"] })
        .AsTask();

    private static long OwnerReads(ChangingCluster cluster) => cluster.On('a').Statistics.ServerRequests;

    private static async Task<CacheEntryStream> OpenAsync(ChangingCluster cluster, Index start = default) =>
        (await cluster.On('b').OpenReadAsync(Key, start)).ShouldNotBeNull();

    private static async Task<byte[]> ReadAsync(ChangingCluster cluster, Index start = default)
    {
        await using CacheEntryStream stream = await OpenAsync(cluster, start);
        return await ReadToEndAsync(stream);
    }

    private static async Task<byte[]> ReadToEndAsync(Stream stream)
    {
        var bytes = new byte[stream.Length - stream.Position];
        for (int read = 0; read < bytes.Length;) read += await stream.ReadAsync(bytes.AsMemory(read));
        return bytes;
    }

    private static void Run(Func<ChangingCluster, Task> test, double hotReads = 0) =>
        ChangingCluster.Run("", ChangingCluster.Group(hotReads: hotReads), async cluster =>
        {
            cluster.MemoryBytes = 160 << 20;
            cluster.WrapTransport = transport => new StreamingTransport(transport);
            foreach (char name in "abc") cluster.Start($"{name}", "abc");
            await cluster.PassAsync(1_000);
            await test(cluster);
        });

    /// <summary>Delivers a large value as a stream, as a peer connection does.</summary>
    private sealed class StreamingTransport(IPeerTransport inner) : IPeerTransport
    {
        public IPeer Connect(Member member, IPeerObserver? observer = null) =>
            new StreamingPeer(inner.Connect(member, observer));
    }

    private sealed class StreamingPeer(IPeer inner) : IPeer
    {
        public async ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            PeerReply reply = await inner.SendAsync(request, timeout, cancellationToken);
            if (reply.Results is not [{ Length: > PeerResult.MaxInlineValueLength } large]) return reply;
            var stream = new ChunkedValueStream(large.Value.ToArray(), chunkSize: 30_000);
            reply.Results[0] = large with { Value = default, Stream = stream };
            return reply;
        }

        public void Dispose() => inner.Dispose();
    }
}
