using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests key formats that give two keys the same text.</summary>
public sealed class KeyCollisionTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static readonly Address Owner = new("acme", "eu:plan");
    private static readonly Address Other = new("acme:eu", "plan");

    public static MatrixTheoryData<string, bool> Calls =>
        new(["get", "get if present", "get many", "set", "set many", "remove", "remove many"], [false, true]);

    [Theory]
    [MemberData(nameof(Calls))]
    public void No_call_reaches_the_entry_of_another_key(string call, bool isInL1) => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon
            .AddKeyFormat(key => $"{key.Tenant}:{key.Path}", text => Split(text, (a, b) => new Address(a, b)))
            .AddGroup("plans", (Address key, CancellationToken _) => Task.FromResult(key.Tenant)),
        async cluster =>
        {
            var plans = cluster.Nodes[0].Get<ITypedGroup<Address, string>>();
            for (int i = 0; i < (isInL1 ? 3 : 1); i++) await plans.GetAsync(Owner);
            (cluster.Nodes[0].GetGroup("plans").Api.L2.Counters.L1Hits.Value > 0).ShouldBe(isInL1);

            var error = await Assert.ThrowsAsync<ArgumentException>(() => call switch
            {
                "get" => plans.GetAsync(Other, Cancellation).AsTask(),
                "get if present" => plans.GetIfPresentAsync(Other, Cancellation).AsTask(),
                "get many" => plans.GetManyAsync([Other], Cancellation).AsTask(),
                "set" => plans.SetAsync(Other, "other", cancellationToken: Cancellation).AsTask(),
                "set many" => plans.SetManyAsync([new(Other, "other")], cancellationToken: Cancellation).AsTask(),
                "remove" => plans.RemoveAsync(Other, Cancellation).AsTask(),
                _ => plans.RemoveManyAsync([Other], Cancellation).AsTask(),
            });

            error.Message.ShouldContain("AddKeyFormat");
            (await plans.GetIfPresentAsync(Owner)).ShouldBe("acme");
        });

    [Fact]
    public void A_format_of_strings_is_checked_too() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddKeyFormat(key => key.Trim(), text => text).AddTypedGroup<string>("texts"),
        async cluster =>
        {
            ITypedGroup<string> texts = cluster.Nodes[0].Get<ITypedGroup<string>>();
            await texts.SetAsync("a", "first");

            await Assert.ThrowsAsync<ArgumentException>(async () => await texts.GetAsync("a ", Cancellation));
        });

    [Fact]
    public void An_L1_hit_formats_its_key_once()
    {
        int calls = 0;
        VirtualCluster.Run(
            nodes: 1,
            pinyon => pinyon
                .AddKeyFormat<Address>(Format, text => Split(text, (a, b) => new Address(a, b)))
                .AddGroup("plans", (Address key, CancellationToken _) => Task.FromResult(key.Tenant)),
            async cluster =>
            {
                var plans = cluster.Nodes[0].Get<ITypedGroup<Address, string>>();
                for (int i = 0; i < 3; i++) await plans.GetAsync(Owner);
                calls = 0;

                (await plans.GetAsync(Owner)).ShouldBe("acme");

                calls.ShouldBe(1);
            });

        string Format(Address key)
        {
            calls++;
            return $"{key.Tenant}:{key.Path}";
        }
    }

    [Fact]
    public void Keys_without_value_equality_still_work()
    {
        var known = new Tenant("acme");

        Check(new Tenant("acme"), key => key.Name, text => new Tenant(text));
        Check(new Tenant("acme"), key => key.Name, _ => known);
        Check(new Route(["a", "b"]), key => string.Join('/', key.Parts), text => new Route(text.Split('/')));

        static void Check<TKey>(TKey key, Func<TKey, string> format, Func<string, TKey> parse)
            where TKey : notnull => VirtualCluster.Run(
            nodes: 1,
            pinyon => pinyon.AddKeyFormat(format, parse)
                .AddGroup("texts", (TKey loaded, CancellationToken _) => Task.FromResult(format(loaded))),
            async cluster =>
            {
                var texts = cluster.Nodes[0].Get<ITypedGroup<TKey, string>>();
                for (int i = 0; i < 3; i++) (await texts.GetAsync(key)).ShouldBe(format(key));
                (await texts.RemoveAsync(key)).ShouldBeTrue();
            });
    }

    private static T Split<T>(string text, Func<string, string, T> create) =>
        create(text.Split(':', 2)[0], text.Split(':', 2)[1]);

    private sealed record Address(string Tenant, string Path);

    private sealed record Route(string[] Parts);

    private sealed class Tenant(string name)
    {
        public string Name => name;
    }
}
