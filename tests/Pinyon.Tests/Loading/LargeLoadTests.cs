using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>The replies to the waiters of a large load hold its value once.</summary>
public sealed class LargeLoadTests : IAsyncDisposable
{
    private const int Waiters = 6;

    private readonly byte[] _value = [.. Enumerable.Range(0, 1 << 20).Select(i => (byte)(i % 251))];
    private readonly ScriptedLoader _loader = new();
    private readonly TestCluster _cluster;
    private readonly PinyonNode _owner;

    public LargeLoadTests()
    {
        _loader.Hold();
        _cluster = new TestCluster
        {
            Groups = [new() { Name = "default", Loader = _loader.LoadAsync, LoadScheduler = new ImmediateScheduler() }],
        };
        _owner = _cluster.Start("a", [TestCluster.MemberNamed("a")]);
    }

    private long ReservedBytes => _owner.Budgets.RepliesSent.UsedBytes;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public async Task A_pooled_array_is_reused_only_if_no_reply_refers_to_it(bool isCacheable, bool isReused)
    {
        // No other test rents an array of this length.
        byte[] array = new byte[isCacheable ? 777_001 : 555_001];
        LoadResult result = LoadResult.Found(array) with { PooledArray = array, IsCacheable = isCacheable };

        PeerReply[] replies = await LoadAsync(result, new PeerReadOptions());

        ReferenceEquals(ByteArrays.Rent(array.Length), array).ShouldBe(isReused);
        Array.ForEach(replies, reply => reply.Dispose());
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public async Task All_waiters_stream_the_stored_value(int start)
    {
        PeerReply[] replies = await LoadAsync(LoadResult.Found(_value), new PeerReadOptions(start));

        ReservedBytes.ShouldBe(0);
        foreach (PeerReply reply in replies)
        {
            reply.IsStreamed.ShouldBeTrue();
            PeerResult result = await reply.Results[0].ReadToEndAsync(Token);
            result.OmittedLength.ShouldBe(start);
            result.Value.Span.SequenceEqual(_value.AsSpan(start)).ShouldBeTrue();
        }

        _owner.GetGroup("default").Statistics.Hits.ShouldBe(0);
    }

    [Fact]
    public async Task An_uncacheable_value_is_counted_once_until_its_last_reply_has_been_sent()
    {
        PeerReply[] replies = await LoadAsync(LoadResult.Found(_value) with { IsCacheable = false }, options: null);

        foreach (PeerReply reply in replies)
        {
            ReservedBytes.ShouldBe(_value.Length);
            reply.Results[0].Value.Span.SequenceEqual(_value).ShouldBeTrue();
            reply.Dispose();
        }

        ReservedBytes.ShouldBe(0);
    }

    [Fact]
    public void The_waiters_of_an_overdue_load_share_one_copy_of_the_stale_value() => VirtualOrigin.Run(
        nodes: 1,
        group => (group.TimeToLive, group.StaleIfError) = (TimeSpan.FromSeconds(1), TimeSpan.FromHours(1)),
        async origin =>
        {
            origin.Respond = (_, _) => LoadResult.Found(_value.AsMemory(0, 100_000));
            await origin[0].GetAsync("k");
            await origin.PassAsync(2_000);
            origin.Latency = _ => 8_000;

            CacheEntry?[] entries =
                await Task.WhenAll(Enumerable.Range(0, Waiters).Select(async _ => await origin[0].GetAsync("k")));

            CacheEntry stale = entries.Select(entry => entry!.Value).DistinctBy(entry => entry.Bytes).Single();
            (stale.IsStale, stale.Bytes.Span.SequenceEqual(_value.AsSpan(0, 100_000))).ShouldBe((true, true));
        });

    private async Task<PeerReply[]> LoadAsync(LoadResult result, PeerReadOptions? options)
    {
        var header = new PeerHeader(0, 0, IsRedirected: false, NotAfter: 0, WaitMilliseconds: 2_900);
        Task<PeerReply[]> replies = Task.WhenAll(Enumerable.Range(0, Waiters).Select(_ =>
        {
            var request = new PeerRequest(PeerOperation.Load, "default", header, [new("k") { ReadOptions = options }]);
            return _owner.Handler.HandleAsync(request, Token).AsTask();
        }));
        await _loader.WhenCalledAsync(Token);
        _loader.Release(result);
        return await replies;
    }
}
