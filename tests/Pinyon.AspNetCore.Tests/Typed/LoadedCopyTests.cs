using System.Collections.Concurrent;
using Pinyon.Messages;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests the copy that an owner grants together with a value that it has just loaded.</summary>
public sealed class LoadedCopyTests
{
    /// <summary>The version of a row that the origin does not have.</summary>
    private const int Missing = -1;

    private const string Tag = "rows";

    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(4);

    private readonly ConcurrentDictionary<int, int> _origin = [];
    private readonly ConcurrentDictionary<int, Task> _heldLoads = [];
    private VirtualCluster _cluster = null!;
    private int[] _ids = [];
    private int _requests;

    public static MatrixTheoryData<string, string, int> Races => new(
        ["load", "grant", "reply"], ["set", "remove", "tag", "prefix", "clear", "purge"], [0, Missing]);

    private VirtualNode Reader => _cluster.Nodes[0];

    private VirtualNode Owner => _cluster.Nodes[1];

    private VirtualNode Other => _cluster.Nodes[2];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(0)]
    [InlineData(Missing)]
    public void A_remote_miss_and_its_first_hit_take_one_request(int version) => Run(async () =>
    {
        _origin[_ids[0]] = version;

        for (int i = 0; i < 2; i++) (await GetAsync(Reader, _ids[0])).ShouldBe(Find(_ids[0]));

        _requests.ShouldBe(1);
    });

    [Fact]
    public void A_batch_gets_the_copies_of_its_loaded_and_missing_rows() => Run(async () =>
    {
        _origin[_ids[1]] = Missing;
        await Rows(Reader).GetManyAsync(_ids, Cancellation);

        foreach (int id in _ids) (await GetAsync(Reader, id)).ShouldBe(Find(id));

        _requests.ShouldBe(1);
    });

    [Fact]
    public void Each_node_that_has_joined_a_load_gets_a_copy_that_a_write_ends() => Run(async () =>
    {
        int id = _ids[0];
        TaskCompletionSource load = HoldLoad(id);
        Task<Row?>[] reads = [GetAsync(Reader, id), GetAsync(Other, id)];
        await SettleAsync();
        load.SetResult();
        await Task.WhenAll(reads);

        await Task.WhenAll(GetAsync(Reader, id), GetAsync(Other, id));
        _requests.ShouldBe(2);

        await Rows(Owner).SetAsync(id, new Row(1), cancellationToken: Cancellation);
        (await Task.WhenAll(GetAsync(Reader, id), GetAsync(Other, id))).ShouldBe([new Row(1), new Row(1)]);
    });

    [Fact]
    public void The_copy_of_a_slow_load_ends_no_later_than_its_entry() => Run(async () =>
    {
        int id = _ids[0];
        _heldLoads[id] = _cluster.AdvanceAsync(TimeSpan.FromMilliseconds(300));
        _cluster.Network.BeforeReply = (_, request) => request.Operation is PeerOperation.Load
            ? new(_cluster.AdvanceAsync(TimeSpan.FromMilliseconds(300)))
            : default;
        await GetAsync(Reader, id);
        _cluster.Network.BeforeReply = null;
        _origin[id] = 1;

        while (await Owner.GetGroup("rows").GetIfPresentAsync($"{id}", Cancellation) is not null)
        {
            await Rows(Reader).GetIfPresentAsync(id, Cancellation);
            await _cluster.AdvanceAsync(TimeSpan.FromMilliseconds(50));
        }

        (await GetAsync(Reader, id)).ShouldBe(new Row(1));
    });

    // The owner grants the copies of a batch after its last load, so a second key holds back the grant of the first.
    [Theory]
    [MemberData(nameof(Races))]
    public void A_change_wins_over_a_load_that_is_held_back(string heldStep, string change, int version) => Run(
        async () =>
        {
            int id = _ids[0];
            _origin[id] = version;
            TaskCompletionSource step = heldStep switch
            {
                "load" => HoldLoad(id),
                "grant" => HoldLoad(_ids[1]),
                _ => HoldReplies(),
            };
            Task read = Rows(Reader).GetManyAsync(_ids, Cancellation).AsTask();
            await SettleAsync();

            _origin[id] = 1;
            await ChangeAsync(change, id);
            step.SetResult();
            await read;

            (await GetAsync(Reader, id)).ShouldBe(new Row(1));
        });

    [Theory]
    [InlineData("hot", 1)]
    [InlineData("cold", 2)]
    [InlineData("uncacheable", 2)]
    public void Loaded_bytes_get_a_copy_only_if_they_are_hot_and_stored(string name, int requests) => Run(async () =>
    {
        CacheGroup group = Reader.GetGroup(name);
        string key = $"{_ids[0]}";

        for (int i = 0; i < 2; i++) (await group.GetAsync(key, Cancellation))!.Value.Bytes.ToArray().ShouldBe([1]);
        _requests.ShouldBe(requests);

        await Other.GetGroup(name).SetAsync(key, new CacheValue(new byte[] { 2 }), Cancellation);
        (await group.GetAsync(key, Cancellation))!.Value.Bytes.ToArray().ShouldBe([2]);
    });

    private static ITypedGroup<int, Row> Rows(VirtualNode node) => node.Get<ITypedGroup<int, Row>>();

    private static Task<Row?> GetAsync(VirtualNode node, int id) => Rows(node).GetAsync(id, Cancellation).AsTask();

    private static Action<GroupOptions> LoadBytes(bool isHot, bool isCacheable) => group =>
    {
        if (isHot) group.NearCacheMinReadsPerSecond = 0;
        group.Loader = (_, _, _) => new(LoadResult.Found(new byte[] { 1 }) with { IsCacheable = isCacheable });
    };

    private Task SettleAsync() => _cluster.AdvanceAsync(TimeSpan.FromMilliseconds(20));

    private TaskCompletionSource HoldLoad(int id)
    {
        var gate = new TaskCompletionSource();
        _heldLoads[id] = gate.Task;
        return gate;
    }

    private TaskCompletionSource HoldReplies()
    {
        var gate = new TaskCompletionSource();
        _cluster.Network.BeforeReply =
            (_, request) => request.Operation is PeerOperation.Load ? new(gate.Task) : default;
        return gate;
    }

    private Task ChangeAsync(string change, int id) => change switch
    {
        "set" => Rows(Other).SetAsync(id, Find(id)!, cancellationToken: Cancellation).AsTask(),
        "remove" => Rows(Other).RemoveAsync(id, Cancellation).AsTask(),
        "tag" => Rows(Other).RemoveByTagAsync(Tag, Cancellation).AsTask(),
        "prefix" => Other.GetGroup("rows").RemoveByPrefixAsync($"{id}", Cancellation).AsTask(),
        "clear" => Other.GetGroup("rows").ClearAsync(Cancellation).AsTask(),
        _ => Other.GetGroup("rows").SoftPurgeAsync($"{id}", cancellationToken: Cancellation).AsTask(),
    };

    private Row? Find(int id) => _origin.GetValueOrDefault(id) is not Missing and var version ? new(version) : null;

    private async Task<Row?> LoadAsync(int id, CancellationToken cancellationToken)
    {
        Row? row = Find(id);
        if (_heldLoads.TryRemove(id, out Task? held)) await held.WaitAsync(cancellationToken);
        return row;
    }

    private void Run(Func<Task> test) => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon
            .AddGroup<int, Row>(
                "rows",
                (id, token) => LoadAsync(id, token)!,
                group => group.TimeToLive = TimeToLive,
                (_, _) => new() { Tags = [Tag] })
            .AddGroup("hot", LoadBytes(isHot: true, isCacheable: true))
            .AddGroup("cold", LoadBytes(isHot: false, isCacheable: true))
            .AddGroup("uncacheable", LoadBytes(isHot: true, isCacheable: false)),
        cluster =>
        {
            _cluster = cluster;
            _ids = [.. Enumerable.Range(100, 900).Where(id => cluster.GetOwner($"{id}", "rows") == Owner).Take(2)];
            cluster.Network.BeforeDelivery = (_, request) =>
            {
                if (request.Operation is PeerOperation.Load or PeerOperation.Invalidate) _requests++;
                return default;
            };
            return test();
        });

    private sealed record Row(int Version);
}
