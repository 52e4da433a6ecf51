using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

/// <summary>
/// Tests requests with many items. Requests that return no values copy none, and requests stop when their caller
/// cancels.
/// </summary>
[Collection(typeof(RunsAlone))]
public sealed class ManyItemsTests : IAsyncDisposable
{
    private const int Large = 2 << 20;

    private readonly TestCluster _cluster = new();
    private readonly PinyonNode _node;

    public ManyItemsTests() => _node = _cluster.Start("a", [TestCluster.MemberNamed("a")]);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private CacheGroup Group => _node.GetGroup(PinyonNodeOptions.DefaultGroup);

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    public static TheoryData<string> Requests() => ["touch", "explain", "set", "delete"];

    [Theory]
    [MemberData(nameof(Requests))]
    public async Task A_request_that_names_a_large_value_many_times_does_not_copy_it_each_time(string request)
    {
        await Group.SetAsync("k", new CacheValue(new byte[Large]) { Tags = ["tree"] }, Token);

        long before = Allocations.OnThisThread();
        PeerReply reply = SendAtOnce(request, count: 200);
        long allocated = Allocations.OnThisThread() - before;

        reply.Results.Length.ShouldBe(200);
        allocated.ShouldBeLessThan(2 * Large);
    }

    [Fact]
    public async Task An_update_of_only_the_expiration_does_not_copy_the_value()
    {
        var value = new CacheValue(new byte[Large], timeToLive: TimeSpan.FromHours(1)) { Tags = ["tree"] };
        await Group.SetAsync("k", value, Token);
        PeerItem item = new PeerItem("k", TimeToLive: 5000) with { Update = new PeerUpdate(PeerUpdateKind.Expire) };

        long before = Allocations.OnThisThread();
        PeerReply reply = AtOnce(Send(PeerOperation.Update, [item], Token));
        long allocated = Allocations.OnThisThread() - before;

        reply.Results[0].Status.ShouldBe(PeerStatus.Updated);
        allocated.ShouldBeLessThan(Large / 2);
    }

    [Theory]
    [InlineData(PeerOperation.Touch)]
    [InlineData(PeerOperation.Explain)]
    [InlineData(PeerOperation.RemoveTag)]
    internal async Task A_cancelled_request_stops_before_its_last_item(PeerOperation operation)
    {
        var left = new CancellationToken(canceled: true);
        PeerItem[] items = [.. Enumerable.Range(0, 1000).Select(i => new PeerItem($"k{i}"))];

        await Should.ThrowAsync<OperationCanceledException>(Send(operation, items, left));

        Group.Statistics.TagWatermarks.ShouldBeLessThan(1000);
    }

    [Fact]
    public async Task A_cancelled_set_of_many_items_stops_partway()
    {
        var left = new CancellationToken(canceled: true);
        PeerItem[] items = [.. Enumerable.Range(0, 1000).Select(i => new PeerItem($"k{i}"))];

        await Should.ThrowAsync<OperationCanceledException>(Send(PeerOperation.Set, items, left));

        (await Group.CountAsync(Token)).ShouldBeInRange(1, 999);
    }

    [Fact]
    public async Task A_cancelled_set_of_a_single_item_is_still_applied()
    {
        await Send(PeerOperation.Set, [new PeerItem("k")], new CancellationToken(canceled: true));

        (await Group.CountAsync(Token)).ShouldBe(1);
    }

    // The request must complete on this thread, so that its allocations can be counted.
    private static PeerReply AtOnce(Task<PeerReply> asked)
    {
        asked.IsCompletedSuccessfully.ShouldBeTrue();
        return asked.Result;
    }

    private PeerReply SendAtOnce(string request, int count)
    {
        var item = new PeerItem("k");
        return AtOnce(request switch
        {
            "touch" => Send(PeerOperation.Touch, Many(item), Token),
            "explain" => Send(PeerOperation.Explain, Many(item), Token),
            "set" => Send(PeerOperation.Set, Many(item with { When = Condition.IfAbsent }), Token),
            _ => Send(PeerOperation.Delete, Many(item with { When = Condition.IfVersion, ExpectedVersion = 5 }), Token),
        });

        PeerItem[] Many(PeerItem one) => [.. Enumerable.Repeat(one, count)];
    }

    private Task<PeerReply> Send(PeerOperation operation, PeerItem[] items, CancellationToken cancellationToken)
    {
        var header = new PeerHeader(_node.RingChecksum, Clock: 0, IsRedirected: true, NotAfter: ulong.MaxValue);
        return _node.Handler.HandleAsync(
            new PeerRequest(operation, PinyonNodeOptions.DefaultGroup, header, items), cancellationToken).AsTask();
    }
}
