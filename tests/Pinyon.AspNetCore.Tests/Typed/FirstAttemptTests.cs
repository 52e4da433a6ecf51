using System.Collections.Frozen;
using System.Data.Common;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests the ways in which a new user may write a group, and the errors for those that cannot work.</summary>
public sealed class FirstAttemptTests
{
    /// <summary>Groups of trees with integer keys, written as the guide's table of fixes says.</summary>
    private static readonly Dictionary<string, Func<PinyonBuilder, PinyonBuilder>> Loaders = new()
    {
        ["synchronous"] = pinyon => pinyon.AddGroup<int, Tree>("trees", (int id) => new Tree(id)),
        ["synchronous with a token"] = pinyon =>
            pinyon.AddGroup<int, Tree>("trees", (int id, CancellationToken _) => new Tree(id)),
        ["asynchronous without a token"] = pinyon =>
            pinyon.AddGroup<int, Tree>("trees", async (int id) => await LoadAsync(id, CancellationToken.None)),
        ["untyped parameters"] = pinyon =>
            pinyon.AddGroup<int, Tree>("trees", async (id, token) => await LoadAsync(id, token)),
        ["type arguments and a service"] = pinyon => pinyon.AddGroup<int, Tree>(
            "trees", (int id, TimeProvider _, CancellationToken token) => LoadAsync(id, token)),
        ["four services"] = pinyon => pinyon.AddGroup<int, Tree>(
            "trees",
            (int id, TimeProvider _, IServiceProvider _, Tree one, [FromKeyedServices("two")] Tree two) =>
                ValueTask.FromResult(new Tree(id * (two.Id - one.Id)))),
        ["a token before a service"] = pinyon =>
            pinyon.AddGroup<int, Tree>("trees", (int id, CancellationToken token, Tree _) => LoadAsync(id, token)),
        ["a method group"] = pinyon => pinyon.AddGroup<int, Tree>("trees", LoadAsync),
        ["a method group with a service"] = pinyon => pinyon.AddGroup<int, Tree>("trees", Load),
        ["a batch with a read-only dictionary"] = pinyon => pinyon.AddBatchGroup<int, Tree>(
            "trees",
            (IReadOnlyList<int> ids, CancellationToken _) =>
                Task.FromResult<IReadOnlyDictionary<int, Tree>>(LoadMany(ids))),
        ["a batch with an array"] = pinyon => pinyon.AddBatchGroup<int, Tree>(
            "trees", (int[] ids, CancellationToken _) => Task.FromResult(LoadMany(ids))),
        ["a batch with a list"] = pinyon => pinyon.AddBatchGroup<int, Tree>(
            "trees", (List<int> ids, TimeProvider _) => ValueTask.FromResult<IDictionary<int, Tree>>(LoadMany(ids))),
        ["a batch with a frozen dictionary"] = pinyon =>
            pinyon.AddBatchGroup<int, Tree>("trees", (ICollection<int> ids) => LoadMany(ids).ToFrozenDictionary()),
        ["a batch with a method group"] = pinyon => pinyon.AddBatchGroup<int, Tree>("trees", LoadMany),
        ["a batch that sorts its keys"] = pinyon => pinyon.AddBatchGroup<int, Tree>("trees", (int[] ids) =>
        {
            Array.Sort(ids);
            return LoadMany(ids);
        }),
    };

    private static readonly Dictionary<string, Func<PinyonBuilder, PinyonBuilder>> Prices = new()
    {
        ["synchronous"] = pinyon => pinyon.AddGroup<int, decimal?>("prices", (int id) => id / 2m),
        ["task"] = pinyon => pinyon.AddGroup<int, decimal?>(
            "prices", async (int id, CancellationToken token) => (await LoadAsync(id, token)).Id / 2m),
        ["value task"] = pinyon => pinyon.AddGroup<int, decimal?>(
            "prices", async ValueTask<decimal> (int id) => (await LoadAsync(id, CancellationToken.None)).Id / 2m),
        ["batch"] = pinyon => pinyon.AddBatchGroup<int, decimal?>(
            "prices", (int[] ids) => Task.FromResult(ids.ToDictionary(id => id, id => id / 2m))),
    };

    public static TheoryData<string> LoaderNames => [.. Loaders.Keys];

    public static TheoryData<string> PriceNames => [.. Prices.Keys];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(LoaderNames))]
    public void Each_shape_of_loader_returns_the_values_of_its_keys(string shape) => VirtualCluster.Run(
        nodes: 1,
        pinyon => Loaders[shape](pinyon).Services.AddSingleton(new Tree(1)).AddKeyedSingleton("two", new Tree(2)),
        async cluster =>
        {
            var trees = cluster.Nodes[0].Get<ITypedGroup<int, Tree>>();

            (await trees.GetAsync(42)).ShouldBe(new Tree(42));
            (await trees.GetManyAsync([9, 3, 5])).Select(each => each.Value!.Id).ShouldBe([9, 3, 5]);
        });

    [Theory]
    [MemberData(nameof(PriceNames))]
    public void A_loader_of_a_nullable_type_may_return_its_underlying_type(string shape) => VirtualCluster.Run(
        nodes: 1,
        pinyon => Prices[shape](pinyon),
        async cluster => (await cluster.Nodes[0].Get<ITypedGroup<int, decimal?>>().GetAsync(3)).ShouldBe(1.5m));

    [Fact]
    public void A_number_that_a_batch_omits_is_null_instead_of_zero() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddBatchGroup<int, decimal?>("prices", (int[] _) => new Dictionary<int, decimal> { [1] = 0 }),
        async cluster => (await cluster.Nodes[0].Get<ITypedGroup<int, decimal?>>().GetManyAsync([1, 2]))
            .Select(each => each.Value).ShouldBe([0m, null]));

    [Fact]
    public void A_group_without_a_loader_takes_any_key_and_a_nullable_number() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon
            .AddTypedGroup<int, Tree>("trees", group => group.TimeToLive = TimeSpan.FromSeconds(1))
            .AddTypedGroup<decimal?>("rates"),
        async cluster =>
        {
            await cluster.Nodes[0].Get<ITypedGroup<int, Tree>>().SetAsync(1, new Tree(7));
            await cluster.Nodes[0].Get<ITypedGroup<decimal?>>().SetAsync("EUR", 1.1m);
            var trees = cluster.Nodes[1].Get<ITypedGroup<int, Tree>>();
            var rates = cluster.Nodes[1].Get<ITypedGroup<decimal?>>();

            (await trees.GetAsync(1), await trees.GetAsync(2)).ShouldBe((new Tree(7), null));
            (await rates.GetAsync("EUR"), await rates.GetAsync("XXX")).ShouldBe((1.1m, null));
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));
            (await trees.GetAsync(1)).ShouldBeNull();
        });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_exception_of_a_loader_is_not_wrapped(bool isSynchronous)
    {
        var thrown = new IOException("The origin is offline.");
        Delegate loader = isSynchronous
            ? new Func<int, decimal>(_ => throw thrown)
            : new Func<int, Task<decimal>>(_ => Task.FromException<decimal>(thrown));
        VirtualCluster.Run(nodes: 1, pinyon => pinyon.AddGroup<int, decimal?>("prices", loader), async cluster =>
        {
            Task read = cluster.Nodes[0].Get<ITypedGroup<int, decimal?>>().GetAsync(1, Cancellation).AsTask();

            (await Assert.ThrowsAsync<CacheException>(() => read)).InnerException.ShouldBeSameAs(thrown);
        });
    }

    [Fact]
    public void A_loader_of_other_types_is_refused_with_its_fix()
    {
        PinyonBuilder pinyon = new ServiceCollection().AddPinyon();

        Check(() => pinyon.AddGroup<int, Tree>("trees", () => new Tree(1)), "Int32 as its first");
        Check(() => pinyon.AddGroup<int, Tree>("trees", (long _) => new Tree(1)), "Int32 as its first.*Int64");
        Check(() => pinyon.AddGroup<int, Tree>("trees", LoadMany), "AddBatchGroup");
        Check(() => pinyon.AddGroup<int, Tree>("trees", (int _) => Task.FromResult("oak")), "return.*Tree.*String");
        Check(() => pinyon.AddGroup<int, object>("trees", (int _) => Task.CompletedTask), "return.*Void");
        Check(() => pinyon.AddBatchGroup<int, Tree>("trees", LoadAsync), "AddGroup");
        Check(() => pinyon.AddBatchGroup<int, Tree>("trees", (int[] _) => new List<Tree>()), "Dictionary");
        Check(() => pinyon.AddBatchGroup<int, string>("trees", LoadMany), "Dictionary<System.Int32, System.String>");
        Should.Throw<NotSupportedException>(() => pinyon.AddTypedGroup<int, decimal>("prices"))
            .Message.ShouldContain("Decimal?");

        static void Check(Action add, string pattern) =>
            Should.Throw<InvalidOperationException>(add).Message.ShouldMatch($"'trees'.*{pattern}");
    }

    [Theory]
    [InlineData("lambda", "Tree")]
    [InlineData("batch", "Tree")]
    [InlineData("delegate", "Tree")]
    [InlineData("keyed", "Tree with the key 'oak'")]
    [InlineData("class", "Tree")]
    [InlineData("key type", "Uri.*AddKeyFormat")]
    public async Task A_missing_service_or_key_format_fails_at_startup(string kind, string pattern)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        PinyonBuilder pinyon = builder.AddPinyon();
        _ = kind switch
        {
            "lambda" => pinyon.AddGroup("park", (int id, Tree _, CancellationToken token) => LoadAsync(id, token)),
            "batch" => pinyon.AddBatchGroup(
                "park", (IReadOnlyList<int> ids, Tree _, CancellationToken _) => Task.FromResult(LoadMany(ids))),
            "delegate" => pinyon.AddGroup<int, Tree>("park", Load),
            "keyed" => pinyon.AddGroup<int, Tree>("park", (int _, [FromKeyedServices("oak")] Tree oak) => oak),
            "class" => pinyon.AddTypedGroup<Tree, TreeLoader>("park"),
            _ => pinyon.AddTypedGroup<(int, Uri), Tree>("park"),
        };
        if (kind is "keyed") builder.Services.AddSingleton(new Tree(1));

        var error = await Assert.ThrowsAnyAsync<InvalidOperationException>(async () =>
        {
            using IHost host = builder.Build();
            await host.StartAsync(Cancellation);
        });

        error.Message.ShouldMatch($"'park'.*{pattern}");
    }

    [Fact]
    public void A_replaced_loader_needs_no_services() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon
            .AddGroup<int, Tree>("trees", Load)
            .AddGroup<int, Tree>("trees", (int id) => new Tree(-id))
            .AddTypedGroup<Tree, TreeLoader>("park")
            .Services.AddScoped(_ => new TreeLoader(new Tree(5))),
        async cluster =>
        {
            (await cluster.Nodes[0].Get<ITypedGroup<int, Tree>>().GetAsync(1)).ShouldBe(new Tree(-1));
            (await cluster.Nodes[0].Get<ITypedGroup<Tree>>().GetAsync("oak")).ShouldBe(new Tree(5));
        });

    [Fact]
    public void A_delegate_that_takes_a_data_source_loads_from_a_database()
    {
        IServiceCollection services = new ServiceCollection().AddSingleton<DbDataSource>(_ => null!);
        services.AddPinyon()
            .AddGroup<int, Tree>("rows", (int id, DbDataSource _) => new Tree(id))
            .AddGroup<int, Tree>("trees", (int id) => new Tree(id));
        using ServiceProvider provider = services.BuildServiceProvider();

        PinyonOptions options = provider.GetRequiredService<IOptions<PinyonOptions>>().Value;

        options.GetOrAddGroup("rows").LoadsFromDatabase.ShouldBeTrue();
        options.GetOrAddGroup("trees").LoadsFromDatabase.ShouldBeFalse();
    }

    private static async Task<Tree> LoadAsync(int id, CancellationToken token)
    {
        await Task.Yield();
        token.ThrowIfCancellationRequested();
        return new Tree(id);
    }

    private static Tree Load(int id, Tree one) => new(id * one.Id);

    private static Dictionary<int, Tree> LoadMany(IEnumerable<int> ids) =>
        ids.ToDictionary(id => id, id => new Tree(id));

    private sealed record Tree(int Id);

    private sealed class TreeLoader(Tree tree) : ITypedLoader<Tree>
    {
        public ValueTask<Tree?> LoadAsync(string key, CancellationToken cancellationToken) => new(tree);
    }
}
