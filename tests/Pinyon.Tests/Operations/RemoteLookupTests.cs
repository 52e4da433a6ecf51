using Pinyon.Messages;

namespace Pinyon.Tests.Operations;

/// <summary>Tests single-key lookups at another member.</summary>
public sealed class RemoteLookupTests : IAsyncDisposable
{
    private readonly TestCluster _cluster = TestCluster.Of("a", "b");
    private readonly CacheKey _key;

    public RemoteLookupTests() => _key = TestCluster.KeysOf(_cluster["a"], "b").First();

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [InlineData(0)]
    [InlineData(64 << 10)]
    [InlineData((64 << 10) + 1)]
    [InlineData(1 << 20)]
    public async Task GetIfPresent_fetches_a_value_of_any_length_in_one_call(int length)
    {
        byte[] value = new byte[length];
        new Random(7).NextBytes(value);
        await _cluster["b"].GetGroup("default").SetAsync(_key, new CacheValue(value), Cancellation);

        CacheEntry? entry = await _cluster["a"].GetGroup("default").GetIfPresentAsync(_key, Cancellation);

        entry.ShouldNotBeNull().Bytes.Span.SequenceEqual(value).ShouldBeTrue();
        _cluster.Transport.GetRequestCount(TestCluster.MemberNamed("b"), PeerOperation.Get).ShouldBe(1);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;
}
