using Pinyon.Analysis;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests a typed group whose objects JSON does not restore, on two instances.</summary>
public sealed class LocalObjectTests
{
    private const string Group = "orders";

    private readonly List<(int Instance, int[] Ids)> _calls = [];
    private Func<int, int, TypedEntryOptions> _entryOptions = static (_, id) => new() { Tags = [$"order {id}"] };
    private Func<int, Task> _afterQuery = static _ => Task.CompletedTask;
    private Func<int, Order> _create = null!;
    private VirtualCluster _cluster = null!;
    private VirtualNode[] _instances = [];
    private int _revision;

    public LocalObjectTests() => _create = id => new Order(id).Revise(_revision);

    public static MatrixTheoryData<bool, string> Changes =>
        new([false, true], ["remove", "tag", "prefix", "clear", "purge", "expiration"]);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, 0)]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public void Each_instance_loads_once_for_all_its_callers(bool inClients, int first) => Run(inClients, async () =>
    {
        foreach (int instance in new[] { first, 1 - first, first })
        {
            Order[] orders = await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => GetAsync(instance)));

            orders.Distinct().Count().ShouldBe(50);
            orders.ShouldAllBe(order => order.Id == 1 && order.Lines.Single().Order == order);
        }

        _calls.Select(call => call.Instance).Order().ShouldBe([0, 1]);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_kept_object_is_a_local_hit(bool inClients) => Run(inClients, async () =>
    {
        for (int read = 0; read < 4; read++) await GetAsync(read % 2);
        long before = CountHits();

        for (int read = 0; read < 10; read++) await GetAsync(read % 2);

        (CountHits() - before).ShouldBe(10);

        long CountHits() => _instances.Sum(instance => instance.GetGroup(Group).Api.L2.Counters.L1Hits.Value);
    });

    [Fact]
    public void A_callers_changes_reach_no_other_caller() => Run(inClients: false, async () =>
    {
        for (int read = 0; read < 6; read++)
        {
            Order order = await GetAsync(read % 2);

            (order.Revision, order.Lines.Count).ShouldBe((0, 1));
            order.Revise(7).Lines.Clear();
        }

        _calls.Count.ShouldBe(2);
    });

    [Theory]
    [MemberData(nameof(Changes))]
    public void A_change_ends_the_objects_of_all_instances(bool inClients, string change) => Run(inClients, async () =>
    {
        await GetAsync(0);
        for (_revision = 0; _revision < 4; _revision++)
        {
            await ChangeAsync(_instances[_revision / 2].GetGroup(Group), change);
            _calls.Clear();

            for (int read = 0; read < 6; read++) (await GetAsync((read + _revision) % 2)).Revision.ShouldBe(_revision);

            _calls.Count.ShouldBe(2);
        }
    });

    [Theory]
    [MemberData(nameof(Changes))]
    public void A_change_beats_an_instances_running_load(bool inClients, string change) => Run(inClients, async () =>
    {
        if (change is "expiration") _entryOptions = (_, _) => new() { TimeToLive = TimeSpan.FromSeconds(1) };
        int other = await LoadElsewhereAsync();
        var changed = new TaskCompletionSource();
        _afterQuery = instance => instance == other ? changed.Task : Task.CompletedTask;
        Task<Order> early = GetAsync(other);
        await PassAsync(100);

        _revision++;
        await (change is "expiration" ? PassAsync(1_000) : ChangeAsync(_instances[1 - other].GetGroup(Group), change));
        Task<Order> late = GetAsync(other);
        await PassAsync(100);
        changed.SetResult();

        ((await early).Revision, (await late).Revision, (await GetAsync(other)).Revision).ShouldBe((0, 1, 1));
    });

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public void A_tag_that_the_entry_lacks_ends_the_object(bool inClients, bool isRunning) => Run(inClients, async () =>
    {
        int other = await LoadElsewhereAsync();
        _entryOptions = (_, id) => new() { Tags = [$"order {id}", "further"] };
        var removed = new TaskCompletionSource();
        if (isRunning) _afterQuery = _ => removed.Task;
        Task<Order> early = GetAsync(other);
        await PassAsync(100);
        if (!isRunning) await GetAsync(other);
        _calls.Count.ShouldBe(2);

        _revision++;
        await Orders(1 - other).RemoveByTagAsync("further", Cancellation);
        removed.SetResult();
        await early;

        (await GetAsync(other)).Revision.ShouldBe(1);
        await PassAsync(30_000);
        (await GetAsync(other)).Revision.ShouldBe(1);
    });

    [Theory]
    [InlineData(0)]
    [InlineData(1_000)]
    public void An_object_obeys_the_lifetime_of_its_own_load(int milliseconds) => Run(inClients: false, async () =>
    {
        int other = await LoadElsewhereAsync();
        _entryOptions = (_, _) => new() { TimeToLive = TimeSpan.FromMilliseconds(milliseconds) };
        await GetAsync(other);
        _revision++;

        await PassAsync(milliseconds);

        (await GetAsync(other)).Revision.ShouldBe(1);
    });

    [Fact]
    public void An_expired_object_stands_in_for_a_failing_origin() => Run(
        inClients: false,
        async () =>
        {
            _entryOptions = (_, _) => new() { TimeToLive = TimeSpan.FromSeconds(5) };
            for (int read = 0; read < 4; read++) await GetAsync(read % 2);
            _create = _ => throw new InvalidOperationException("The database is down.");

            await PassAsync(30_000);

            for (int read = 0; read < 4; read++) (await GetAsync(read % 2)).Id.ShouldBe(1);
        },
        options => options.GetOrAddGroup(Group).StaleIfError = TimeSpan.FromMinutes(1));

    // The members forget a removal after ten minutes, without waiting for clients.
    [Fact]
    public void A_client_keeps_no_object_of_its_own_through_an_outage() => Run(inClients: true, async () =>
    {
        _entryOptions = (_, _) => new() { TimeToLive = Timeout.InfiniteTimeSpan };
        int other = await LoadElsewhereAsync();
        _entryOptions = (_, _) => new() { TimeToLive = Timeout.InfiniteTimeSpan, Tags = ["further"] };
        await GetAsync(other);
        _cluster.Partition(_instances[other]);
        await PassAsync(20_000);

        _revision++;
        await Orders(1 - other).RemoveByTagAsync("further", Cancellation);
        await _cluster.AdvanceAsync(TimeSpan.FromMinutes(15));
        await _cluster.HealAsync();
        await PassAsync(20_000);

        (await GetAsync(other)).Revision.ShouldBe(1);
    });

    [Fact]
    public void A_value_that_is_not_cached_is_loaded_once_for_each_read() => Run(inClients: false, async () =>
    {
        int owner = 1 - await LoadElsewhereAsync();
        await Orders(owner).RemoveAsync(1, Cancellation);
        _entryOptions = (_, _) => TypedEntryOptions.DoNotCache;
        _calls.Clear();

        for (_revision = 0; _revision < 3; _revision++) (await GetAsync(owner)).Revision.ShouldBe(_revision);

        _calls.Count.ShouldBe(3);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_batch_loads_its_objects_with_few_calls(bool inClients) => Run(inClients, async () =>
    {
        int[] ids = [.. Enumerable.Range(0, 600), 5];

        for (int read = 0; read < 4; read++)
        {
            (await Orders(read % 2).GetManyAsync(ids, Cancellation)).Select(each => each.Value!.Id).ShouldBe(ids);
        }

        _calls.Sum(call => call.Ids.Length).ShouldBe(1_200);
        _calls.Count.ShouldBeLessThanOrEqualTo(8);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Callers_share_no_part_of_the_objects_of_one_call(bool hasDelegate) => Run(inClients: false, async () =>
    {
        Dictionary<int, List<int>> customersByCall = [];
        _create = id =>
        {
            customersByCall.TryAdd(_calls.Count, []);
            return new Order(id) { Customer = customersByCall[_calls.Count], OnPaid = hasDelegate ? () => { } : null };
        };

        for (int round = 0; round < 2; round++)
        {
            await Task.WhenAll(Enumerable.Range(0, 100).Select(async id =>
            {
                Order order = (await Orders(0).GetAsync(id, Cancellation)).ShouldNotBeNull();
                order.Customer.ShouldBeEmpty();
                order.Customer.Add(id);
            }));
        }

        _calls.ShouldContain(call => call.Ids.Length > 1);
    });

    [Fact]
    public void One_waiting_caller_takes_over_from_a_caller_that_cancels() => Run(inClients: false, async () =>
    {
        int other = await LoadElsewhereAsync();
        _afterQuery = _ => PassAsync(100);
        using var impatient = new CancellationTokenSource(TimeSpan.FromMilliseconds(50), _cluster.Time);
        Task first = Orders(other).GetAsync(1, impatient.Token).AsTask();
        await PassAsync(20);

        await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => GetAsync(other)));

        (first.IsCanceled, _calls.Count).ShouldBe((true, 3));
    });

    [Fact]
    public void A_repeated_key_of_a_batch_is_not_twice_in_a_call() => Run(inClients: false, async () =>
    {
        _create = id => new Order(id) { OnPaid = () => { } };

        (await Orders(0).GetManyAsync([1, 2, 1], Cancellation)).Select(each => each.Value!.Id).ShouldBe([1, 2, 1]);
    });

    [Fact]
    public void A_value_with_a_delegate_is_returned_but_not_kept() => Run(inClients: false, async () =>
    {
        _create = id => new Order(id) { OnPaid = () => { } }.Revise(_revision);

        for (_revision = 0; _revision < 4; _revision++) (await GetAsync(_revision % 2)).Revision.ShouldBe(_revision);
    });

    [Fact]
    public void Without_L1_nothing_is_kept() => Run(
        inClients: false,
        async () =>
        {
            for (_revision = 0; _revision < 4; _revision++)
            {
                (await GetAsync(_revision % 2)).Revision.ShouldBe(_revision);
            }
        },
        options => options.MaxTypedLocalBytes = 0);

    [Fact]
    public void The_objects_count_towards_the_limit_of_L1() => Run(
        inClients: false,
        async () =>
        {
            _create = id => new Order(id, lines: 200);
            int[] ids = [.. Enumerable.Range(0, 100)];
            for (int round = 0; round < 3; round++) await Orders(0).GetManyAsync(ids, Cancellation);
            _calls.Clear();

            await Orders(0).GetManyAsync(ids, Cancellation);

            _calls.Sum(call => call.Ids.Length).ShouldBeInRange(50, 100);
        },
        options => options.MaxTypedLocalBytes = 200_000);

    [Fact]
    public void A_hit_at_the_owner_is_unusable_if_the_reader_must_load() => Run(inClients: false, async () =>
    {
        int other = await LoadElsewhereAsync();

        await GetAsync(other);

        _instances[other].GetGroup(Group).Api.L2.Analyzer.GetTotals().Sum(row => row[Tally.UnusableHits]).ShouldBe(1);
    });

    [Fact]
    public void A_reader_of_bytes_gets_no_JSON_and_a_write_is_refused() => Run(inClients: false, async () =>
    {
        CacheEntry entry = (await Orders(0).Untyped.GetAsync("1", Cancellation)).ShouldNotBeNull();

        Should.Throw<System.Text.Json.JsonException>(() => System.Text.Json.JsonElement.Parse(entry.Bytes.Span));
        await Assert.ThrowsAnyAsync<Exception>(async () => await Orders(0).SetAsync(1, new(1), default, Cancellation));
    });

    private Task ChangeAsync(CacheGroup group, string change) => change switch
    {
        "remove" => group.RemoveAsync("1", Cancellation).AsTask(),
        "tag" => group.RemoveByTagAsync("order 1", Cancellation).AsTask(),
        "prefix" => group.RemoveByPrefixAsync("1", Cancellation).AsTask(),
        "clear" => group.ClearAsync(Cancellation).AsTask(),
        "purge" => group.SoftPurgeAsync("1", cancellationToken: Cancellation).AsTask(),
        _ => PassAsync(60_000),
    };

    // Creates the entry of the first order, and returns the instance that has not loaded it.
    private async Task<int> LoadElsewhereAsync()
    {
        await Orders(0).Untyped.GetAsync("1", Cancellation);
        return 1 - _calls.Single().Instance;
    }

    private Task PassAsync(int milliseconds) => _cluster.AdvanceAsync(TimeSpan.FromMilliseconds(milliseconds));

    private ITypedGroup<int, Order> Orders(int instance) => _instances[instance].Get<ITypedGroup<int, Order>>();

    private async Task<Order> GetAsync(int instance) =>
        (await Orders(instance).GetAsync(1, Cancellation)).ShouldNotBeNull();

    private void Run(bool inClients, Func<Task> test, Action<PinyonOptions>? configure = null)
    {
        int created = 0;
        VirtualCluster.Run(nodes: 2, !inClients ? AddGroup : _ => { }, async cluster =>
        {
            _cluster = cluster;
            _instances = inClients
                ? [await cluster.AddClientAsync(AddGroup), await cluster.AddClientAsync(AddGroup)]
                : [.. cluster.Nodes];

            // An instance keeps no object before its application has asked for the group.
            Orders(0).ShouldNotBeSameAs(Orders(1));
            await test();
        });

        void AddGroup(PinyonBuilder pinyon)
        {
            int instance = created++;
            pinyon.Configure(options => configure?.Invoke(options)).AddBatchGroup(
                Group,
                async (IReadOnlyList<int> ids, CancellationToken _) =>
                {
                    _calls.Add((instance, [.. ids]));
                    var orders = ids.ToDictionary(id => id, id => _create(id));
                    await PassAsync(10);
                    await _afterQuery(instance);
                    return orders;
                },
                entryOptions: (id, _) => _entryOptions(instance, id));
        }
    }

    private sealed class Order
    {
        public Order(int id, int lines = 1)
        {
            Id = id;
            Lines.AddRange(Enumerable.Range(0, lines).Select(_ => new Line(this)));
        }

        public int Id { get; private set; }

        public int Revision { get; private set; }

        public List<Line> Lines { get; } = [];

        public List<int> Customer { get; init; } = [];

        [System.Text.Json.Serialization.JsonIgnore]
        public Action? OnPaid { get; init; }

        public Order Revise(int revision)
        {
            Revision = revision;
            return this;
        }
    }

    private sealed class Line(Order order)
    {
        public Order Order { get; } = order;
    }
}
