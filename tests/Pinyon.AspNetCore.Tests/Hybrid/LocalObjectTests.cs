using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that each instance keeps a factory's mutable value that has no equal serialized copy.</summary>
public sealed class LocalObjectTests
{
    private const string Key = Trio.Key;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Each_instance_loads_once_and_each_caller_receives_its_own_copy(bool hasCycle) => Trio.Run(async trio =>
    {
        List<Order> orders = [];
        for (int round = 0; round < 3; round++)
        {
            foreach (PinyonHybridCache cache in trio.All)
            {
                Order order = await GetAsync(trio, cache, hasCycle);
                (order.Total, order.Lines.Count).ShouldBe((7, 1));
                order.Lines[0].Order.ShouldBeSameAs(hasCycle ? order : null);
                order.Lines.Clear();
                orders.Add(order);
            }
        }

        orders.ShouldBeUnique();
        trio.Loads.ShouldBe(3);
    });

    [Fact]
    public void Waiting_callers_receive_their_own_copies_of_one_load() => Trio.Run(async trio =>
    {
        Order[] orders = await Task.WhenAll(
            from cache in new[] { trio.A, trio.B }
            from caller in Enumerable.Range(0, 5)
            select GetAsync(trio, cache, hasCycle: true));

        orders.Select(order => order.Lines[0]).ShouldBeUnique();
        orders.ShouldAllBe(order => order.Lines[0].Order == order);
        trio.Loads.ShouldBe(2);
    });

    [Theory]
    [MemberData(nameof(Trio.Invalidations), MemberType = typeof(Trio))]
    public void An_invalidation_ends_the_objects_of_all_instances(string how) => Trio.Run(async trio =>
    {
        await GetAsync(trio, trio.A);
        await GetAsync(trio, trio.B);
        (await trio.B.TryGetAsync<Order>(Key)).Found.ShouldBeTrue();

        await Trio.InvalidateAsync(trio.Owner, how);

        foreach (PinyonHybridCache cache in trio.All) (await cache.TryGetAsync<Order>(Key)).Found.ShouldBeFalse();
    });

    [Fact]
    public void Nothing_is_kept_without_L1() => Trio.Run(async trio =>
    {
        var options = new HybridCacheEntryOptions { Flags = HybridCacheEntryFlags.DisableLocalCache };
        for (int i = 0; i < 2; i++) (await GetAsync(trio, trio.A, options: options)).Total.ShouldBe(7);

        trio.Loads.ShouldBe(2);
    });

    [Fact]
    public void A_kept_type_is_logged_once_as_information_and_an_obstacle_as_a_warning()
    {
        using var log = new FakeLoggerProvider();
        Trio.Run(
            async trio =>
            {
                for (int i = 0; i < 2; i++)
                {
                    await trio.A.GetOrCreateAsync($"{i}", _ => ValueTask.FromResult(new Order(hasCycle: false)));
                    await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Order(true) { Pay = () => { } }));
                }

                trio.Loads.ShouldBe(4);
            },
            more: pinyon => pinyon.Services.AddSingleton<ILoggerProvider>(log));

        string[] lines = [.. log.Collector.Lines.Where(line => line.Contains(": HybridCache "))];
        lines.Length.ShouldBe(2);
        lines[0].ShouldStartWith("Information:");
        lines[1].ShouldStartWith("Warning:");
        lines[1].ShouldContain("Order.Pay holds a delegate");
        lines[1].ShouldContain("PinyonEntryOptions.IsLocalOnly = true");
    }

    private static async Task<Order> GetAsync(
        Trio trio, PinyonHybridCache cache, bool hasCycle = false, HybridCacheEntryOptions? options = null)
    {
        return await cache.GetOrCreateAsync(Key, LoadAsync, options, ["tree"]);

        async ValueTask<Order> LoadAsync(CancellationToken token)
        {
            await trio.PassAsync(0.1);
            return new Order(hasCycle);
        }
    }

    internal sealed class Order
    {
        public Order(bool hasCycle) => Lines.Add(new Line(hasCycle ? this : null));

        public int Total { get; private set; } = 7;

        public List<Line> Lines { get; } = [];

        internal Action? Pay { get; init; }
    }

    internal sealed class Line(Order? order)
    {
        public Order? Order { get; private set; } = order;
    }
}
