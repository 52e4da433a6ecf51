using System.Collections.Concurrent;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Serialization;
using Pinyon.AspNetCore.Typed;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests groups whose loader is a lambda: their keys, values, lifetimes and errors.</summary>
public sealed class LambdaGroupTests
{
    private readonly ConcurrentQueue<int> _loads = [];

    [Fact]
    public void A_key_is_loaded_once_with_scoped_services_and_stored_as_plain_json() => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon
            .AddGroup("trees", async (int id, Scope scope, Scope same, TimeProvider _, CancellationToken _) =>
            {
                await Task.Yield();
                (scope == same && !scope.IsDisposed).ShouldBeTrue();
                return Load(id);
            })
            .Services.AddScoped<Scope>(),
        async cluster =>
        {
            Tree?[] trees = await Task.WhenAll(cluster.Nodes.Select(node => Trees(node).GetAsync(42).AsTask()));

            trees.ShouldAllBe(tree => tree == new Tree(42));
            _loads.ShouldBe([42]);
            CacheEntry? stored = await cluster.Nodes[0].GetGroup("trees").GetAsync("42");
            Encoding.UTF8.GetString(stored!.Value.Bytes.Span).ShouldBe("""{"Id":42}""");
        });

    [Theory]
    [InlineData("042")]
    [InlineData("+42")]
    [InlineData("42 ")]
    [InlineData("oak")]
    [InlineData("99999999999")]
    public void Text_that_does_not_format_back_is_not_found(string text) => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup("trees", (int id, CancellationToken _) => Task.FromResult(Load(id))),
        async cluster =>
        {
            (await cluster.Nodes[0].GetGroup("trees").GetAsync(text)).ShouldBeNull();
            _loads.ShouldBeEmpty();
        });

    [Fact]
    public void Each_kind_of_key_has_one_text()
    {
        const string Id = "0f8fad5b-d9cb-469f-a165-70867728950e";
        IServiceCollection services = new ServiceCollection();
        services.AddPinyon().AddKeyFormat<Version>(static key => $"{key}", Version.Parse);
        using ServiceProvider provider = services.BuildServiceProvider();

        Check(-7L, "-7", other: "-07");
        Check(Guid.Parse(Id), Id, other: Id.ToUpperInvariant());
        Check(new DateOnly(2026, 2, 3), "2026-02-03", other: "02/03/2026");
        Check(DayOfWeek.Monday, "Monday", other: "1");
        Check(new Version(1, 2), "1.2", other: "1.02");
        Should.Throw<InvalidOperationException>(() => KeyFormat<Uri>.Get(provider, "rates"))
            .Message.ShouldMatch("'rates'.*AddKeyFormat.*first parameter.*AddBatchGroup");

        void Check<TKey>(TKey key, string text, string other)
            where TKey : notnull
        {
            var format = KeyFormat<TKey>.Get(provider, "trees");
            format.Format(key).ShouldBe(text);
            format.TryParse(text, out TKey? parsed).ShouldBeTrue();
            parsed.ShouldBe(key);
            format.TryParse(other, out _).ShouldBeFalse(other);
            format.TryParse("?", out _).ShouldBeFalse();
        }
    }

    [Fact]
    public void A_key_that_the_loader_would_never_receive_is_refused() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon
            .AddKeyFormat<(string From, string To)>(
                pair => $"{pair.From}-{pair.To}", text => (text.Split('-')[0], text.Split('-')[1]))
            .AddGroup("rates", ((string From, string To) _, CancellationToken _) => Task.FromResult<decimal?>(2)),
        async cluster =>
        {
            var rates = cluster.Nodes[0].Get<ITypedGroup<(string, string), decimal?>>();

            (await rates.GetAsync(("A", "B"))).ShouldBe(2);
            Task read = rates.GetAsync(("A-B", "C"), CancellationToken.None).AsTask();
            (await Assert.ThrowsAsync<ArgumentException>(() => read)).Message.ShouldContain("AddKeyFormat");
            Task batch = rates.GetManyAsync([("A-B", "C")], CancellationToken.None).AsTask();
            await Assert.ThrowsAsync<ArgumentException>(() => batch);
        });

    [Fact]
    public void A_second_loader_with_other_types_is_refused()
    {
        PinyonBuilder pinyon = new ServiceCollection().AddPinyon()
            .AddGroup("trees", (int id, CancellationToken _) => Task.FromResult(Load(id)));

        Should.Throw<InvalidOperationException>(() =>
                pinyon.AddGroup("trees", (string _, CancellationToken _) => Task.FromResult(Load(1))))
            .Message.ShouldMatch("'trees'.*another name");
        Should.Throw<InvalidOperationException>(() =>
            pinyon.AddGroup("trees", (int _, CancellationToken _) => Task.FromResult("oak")));
    }

    [Fact]
    public void A_second_loader_with_the_same_types_replaces_the_first() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon
            .AddGroup("trees", (int id, CancellationToken _) => Task.FromResult(new Tree(id)))
            .AddGroup("trees", (int id, CancellationToken _) => Task.FromResult(new Tree(-id))),
        async cluster => (await Trees(cluster.Nodes[0]).GetAsync(1)).ShouldBe(new Tree(-1)));

    [Fact]
    public void A_value_with_a_cycle_is_returned_with_it() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup("branches", (int _, CancellationToken _) =>
        {
            var trunk = new Branch(Parent: null, Children: []);
            trunk.Children.Add(new Branch(trunk, []));
            return Task.FromResult(trunk);
        }),
        async cluster =>
        {
            Branch? trunk = await cluster.Nodes[0].Get<ITypedGroup<int, Branch>>().GetAsync(1);

            trunk.ShouldNotBeNull().Children.Single().Parent.ShouldBeSameAs(trunk);
        });

    [Fact]
    public void A_missing_number_is_null_and_zero_is_a_value() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup("rates", (string currency, CancellationToken _) =>
            ValueTask.FromResult<decimal?>(currency switch { "EUR" => 1.10m, "FREE" => 0, _ => null })),
        async cluster =>
        {
            ITypedGroup<string, decimal?> rates = cluster.Nodes[0].Get<ITypedGroup<string, decimal?>>();
            for (int i = 0; i < 3; i++)
            {
                (await rates.GetAsync("EUR"), await rates.GetAsync("FREE"), await rates.GetAsync("XXX"))
                    .ShouldBe((1.10m, 0m, null));
            }

            cluster.Nodes[0].Get<ITypedGroup<decimal?>>().ShouldBeSameAs(rates);
        });

    [Fact]
    public void A_value_type_that_cannot_be_null_is_refused() => Should.Throw<NotSupportedException>(() =>
            new ServiceCollection().AddPinyon().AddGroup("rates", (int _, CancellationToken _) => Task.FromResult(1m)))
        .Message.ShouldContain("Decimal?");

    [Fact]
    public void A_batch_loader_receives_each_owners_keys_at_once()
    {
        ConcurrentQueue<int> batches = [];
        VirtualCluster.Run(
            nodes: 3,
            pinyon => pinyon.AddBatchGroup("trees", (IReadOnlyList<int> ids, CancellationToken _) =>
            {
                batches.Enqueue(ids.Count);
                return Task.FromResult(ids.Where(id => id != 7).ToDictionary(id => id, Load));
            }),
            async cluster =>
            {
                int[] ids = [.. Enumerable.Range(0, 100), 5];
                for (int i = 0; i < 3; i++)
                {
                    IReadOnlyList<TypedGetResult<int, Tree>> results = await Trees(cluster.Nodes[0]).GetManyAsync(ids);

                    results.Select(each => (each.Key, each.Value, each.Error))
                        .ShouldBe(ids.Select(id => (id, id == 7 ? null : new Tree(id), (CacheException?)null)));
                }

                (batches.Count, batches.Sum()).ShouldBe((3, 100));
            });
    }

    [Fact]
    public void The_lifetime_and_the_tags_follow_from_the_value() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup(
            "trees",
            (int id, CancellationToken _) => Task.FromResult(Load(id)),
            entryOptions: (_, tree) => new() { TimeToLive = TimeSpan.FromSeconds(tree.Id), Tags = [$"id:{tree.Id}"] }),
        async cluster =>
        {
            ITypedGroup<int, Tree> trees = Trees(cluster.Nodes[0]);
            int[] ids = [-1, 0, 2, 100, 200];
            for (int i = 0; i < 3; i++) (await trees.GetManyAsync(ids)).ShouldAllBe(each => each.Value != null);
            _loads.Order().ShouldBe([-1, -1, -1, 0, 0, 0, 2, 100, 200]);
            _loads.Clear();

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(3));
            await Trees(cluster.Nodes[1]).RemoveByTagAsync("id:100");

            await trees.GetManyAsync([2, 100, 200]);
            _loads.Order().ShouldBe([2, 100]);
        });

    [Fact]
    public void The_exception_is_the_inner_one_at_the_owner_and_is_named_elsewhere()
    {
        var thrown = new IOException("The origin is offline.");
        VirtualCluster.Run(
            nodes: 2,
            pinyon => pinyon.AddGroup("trees", (int _, CancellationToken _) => Task.FromException<Tree>(thrown)),
            async cluster =>
            {
                string owner = cluster.Nodes[0].GetGroup("trees").GetOwner("1").Name;
                foreach (VirtualNode node in cluster.Nodes)
                {
                    Task read = Trees(node).GetAsync(1, CancellationToken.None).AsTask();
                    var error = await Assert.ThrowsAsync<CacheException>(() => read);

                    error.Failure.ShouldBe(CacheFailure.LoadFailed);
                    error.Message.ShouldContain("System.IO.IOException: The origin is offline.");
                    error.InnerException.ShouldBe(node.Name == owner ? thrown : null);
                }
            });
    }

    [Fact]
    public void Two_groups_of_one_type_must_be_injected_by_name() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddTypedGroup<Tree>("park").AddTypedGroup<Tree>("forest").AddTypedGroup<Tree>("park"),
        cluster =>
        {
            IServiceProvider services = cluster.Nodes[0].Services;
            Should.Throw<InvalidOperationException>(services.GetRequiredService<ITypedGroup<Tree>>)
                .Message.ShouldContain("'park' and 'forest'");
            services.GetRequiredKeyedService<ITypedGroup<Tree>>("forest").Untyped.Name.ShouldBe("forest");
            return Task.CompletedTask;
        });

    [Fact]
    public void A_loader_of_four_seconds_succeeds_with_the_default_timeouts() => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddGroup("trees", async (int id, TimeProvider time, CancellationToken token) =>
        {
            await Task.Delay(TimeSpan.FromSeconds(4), time, token);
            return Load(id);
        }),
        async cluster =>
        {
            Tree?[] trees = await Task.WhenAll(cluster.Nodes.Select(node => Trees(node).GetAsync(1).AsTask()));

            trees.ShouldAllBe(tree => tree == new Tree(1));
            _loads.ShouldBe([1]);
        });

    [Fact]
    public void A_loader_receives_keyed_services() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon
            .AddGroup("trees", (
                int id,
                [FromKeyedServices("oak")] Tree oak,
                Tree plain,
                [FromKeyedServices("elm")] Tree elm,
                CancellationToken _) => Task.FromResult(new Tree(id + oak.Id + (2 * plain.Id) + (3 * elm.Id))))
            .Services.AddKeyedSingleton("oak", new Tree(10)).AddSingleton(new Tree(100))
            .AddKeyedSingleton("elm", new Tree(1000)),
        async cluster => (await Trees(cluster.Nodes[0]).GetAsync(4)).ShouldBe(new Tree(3214)));

    [Fact]
    public void An_infinite_lifetime_is_no_limit() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup(
            "trees",
            (int id, CancellationToken _) => Task.FromResult(Load(id)),
            group => group.TimeToLive = TimeSpan.FromSeconds(1),
            (_, _) => new() { TimeToLive = Timeout.InfiniteTimeSpan }),
        async cluster =>
        {
            await Trees(cluster.Nodes[0]).GetAsync(1);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));

            (await Trees(cluster.Nodes[0]).GetAsync(1)).ShouldBe(new Tree(1));
            _loads.ShouldBe([1]);
        });

    // The owner's loader returns another type, as in a deployment, so the reader loads and stores its own object.
    [Theory]
    [InlineData("entry")]
    [InlineData("group")]
    public void An_object_with_an_infinite_lifetime_replaces_an_entry_of_another_type(string source) =>
        VirtualCluster.Run(
            nodes: 1,
            pinyon => pinyon.AddGroup("trees", group =>
            {
                group.TimeToLive = Timeout.InfiniteTimeSpan;
                group.Loader = (_, _, _) =>
                    new(LoadResult.Found("[1]"u8.ToArray()) with { Flags = TypeIdentifier.MinId + 1 });
            }),
            async cluster =>
            {
                VirtualNode reader = await cluster.AddAsync(pinyon => pinyon.AddGroup(
                    "trees",
                    (int id, CancellationToken _) => Task.FromResult(Load(id)),
                    group => group.TimeToLive = Timeout.InfiniteTimeSpan,
                    (_, _) => new() { TimeToLive = source is "entry" ? Timeout.InfiniteTimeSpan : null }));
                int id = Enumerable.Range(1, 100).First(id => cluster.GetOwner($"{id}") != reader);

                (await Trees(reader).GetAsync(id)).ShouldBe(new Tree(id));
                await cluster.AdvanceAsync(TimeSpan.FromSeconds(61));

                (await Trees(reader).GetIfPresentAsync(id)).ShouldBe(new Tree(id));
                (await cluster.Nodes[0].GetGroup("trees").GetIfPresentAsync($"{id}"))!.Value.TimeToLive.ShouldBeNull();
                _loads.ShouldBe([id]);
            });

    [Fact]
    public void A_pending_removal_rejects_only_the_entries_that_it_may_affect() => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup("trees", (int id, CancellationToken _) => Task.FromResult(Load(id))),
        async cluster =>
        {
            ITypedGroup<int, Tree> trees = Trees(cluster.Nodes[0]);
            var removals = cluster.Nodes[0].GetGroup("trees").Api.Removals;
            EventHandler fail = static (_, _) => throw new IOException("The removal stays pending.");
            removals.TagsReplayed += fail;
            removals.RemoveTagLater("old");
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(2));

            int[] ids = [.. Enumerable.Range(1, 8)];
            foreach (int id in ids)
            {
                await trees.SetAsync(id, new Tree(-id));
                await trees.SetAsync(100 + id, new Tree(-id), new() { Tags = ["old"] });
            }

            (await trees.GetManyAsync(ids[..4])).Select(each => each.Value?.Id).ShouldBe([-1, -2, -3, -4]);
            foreach (int id in ids) (await trees.GetAsync(id)).ShouldBe(new Tree(-id));
            _loads.ShouldBeEmpty();
            foreach (int id in ids) (await trees.GetAsync(100 + id)).ShouldBe(new Tree(100 + id));
            (await trees.GetAsync(50)).ShouldBe(new Tree(50));
            removals.HasPending.ShouldBeTrue();
            removals.TagsReplayed -= fail;
        });

    [Fact]
    public void Callers_load_for_themselves_within_the_limit_while_a_removal_is_pending() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup(
            "trees",
            async (int id, TimeProvider time, CancellationToken token) =>
            {
                await Task.Delay(TimeSpan.FromMilliseconds(100), time, token);
                return Load(id);
            },
            group => group.MaxConcurrentLoads = 4),
        async cluster =>
        {
            var removals = cluster.Nodes[0].GetGroup("trees").Api.Removals;
            EventHandler fail = static (_, _) => throw new IOException("The removal stays pending.");
            removals.TagsReplayed += fail;
            removals.RemoveTagLater("old");

            Task<Tree?>[] reads =
                [.. Enumerable.Range(0, 40).Select(_ => Trees(cluster.Nodes[0]).GetAsync(1).AsTask())];

            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(350));
            _loads.Count.ShouldBe(1 + 4 + 4);
            (await Task.WhenAll(reads)).ShouldAllBe(tree => tree == new Tree(1));
            removals.TagsReplayed -= fail;
        });

    private static ITypedGroup<int, Tree> Trees(VirtualNode node) => node.Get<ITypedGroup<int, Tree>>();

    private Tree Load(int id)
    {
        _loads.Enqueue(id);
        return new Tree(id);
    }

    private sealed record Tree(int Id);

    private sealed record Branch(Branch? Parent, List<Branch> Children);

    private sealed class Scope : IDisposable
    {
        public bool IsDisposed { get; private set; }

        public void Dispose() => IsDisposed = true;
    }
}
