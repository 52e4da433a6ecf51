using System.ComponentModel;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests types with properties that JSON writes but cannot set.</summary>
public sealed partial class LossySerializationTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_value_that_JSON_would_corrupt_is_returned_intact_and_not_distributed(bool isGenerated) => Trio.Run(
        async trio =>
        {
            await ShouldReturnFiveAsync(trio, Account.Of(5), account => account.Balance);
            await ShouldReturnFiveAsync(trio, new Amount(5), amount => amount.Cents);
            await ShouldReturnFiveAsync<Amount?>(trio, new Amount(5), amount => amount!.Value.Cents);
            await ShouldReturnFiveAsync(trio, new Basket { Items = { 5 } }, basket => basket.Items.Sum());
            await ShouldReturnFiveAsync(trio, new Order().Add(5), order => order.Lines.Sum());
            await ShouldReturnFiveAsync(trio, new Meter().Add(5), meter => meter.Reading);
            await ShouldReturnFiveAsync(trio, (1, new[] { Account.Of(5) }), pair => pair.Item2[0].Balance);
            await ShouldReturnFiveAsync<Party>(
                trio, new Bank(null, new() { ["a"] = Account.Of(5) }), bank => ((Bank)bank).Accounts["a"].Balance);
        },
        more: pinyon => _ = isGenerated ? pinyon.AddJsonContext(Generated.Default) : pinyon);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_value_that_survives_a_JSON_round_trip_is_cached(bool isGenerated) => Trio.Run(
        async trio =>
        {
            var value = new Restorable(1) { Initialized = 1, Included = 1, Populated = { 1 } };
            await ShouldReturnFiveAsync(trio, value, copy => copy.Sum, isCached: true);
        },
        more: pinyon => _ = isGenerated ? pinyon.AddJsonContext(Generated.Default) : pinyon);

    [Fact]
    public void A_typed_group_keeps_lossy_types_in_each_instance_and_logs_the_fix()
    {
        using var log = new FakeLoggerProvider();
        Trio.Run(
            async trio =>
            {
                foreach (ITypedGroup<Account> accounts in trio.Nodes.Select(node => node.Get<ITypedGroup<Account>>()))
                {
                    (await accounts.GetAsync("a"))!.Balance.ShouldBe(5);
                    (await accounts.GetIfPresentAsync("a"))!.Balance.ShouldBe(5);
                    await Assert.ThrowsAsync<NotSupportedException>(
                        () => accounts.SetAsync("b", Account.Of(5)).AsTask());
                }
            },
            more: pinyon => pinyon.AddTypedGroup<Account, AccountLoader>("accounts")
                .Services.AddSingleton<ILoggerProvider>(log));

        log.Collector.Lines.Count(line => line.Contains("Account.Balance") && line.Contains("[JsonInclude]"))
            .ShouldBe(3);
    }

    [Fact]
    public void The_log_names_a_key_for_each_type_that_is_not_distributed()
    {
        using var log = new FakeLoggerProvider();
        Trio.Run(
            async trio =>
            {
                for (int i = 0; i < 2; i++)
                {
                    await trio.A.GetOrCreateAsync("nan", _ => ValueTask.FromResult(new[] { double.NaN }));
                    await trio.A.GetOrCreateAsync("grid", _ => ValueTask.FromResult(new int[1, 1]));
                    await trio.A.GetOrCreateAsync("basket", _ => ValueTask.FromResult(new Basket { Items = { 5 } }));
                }
            },
            more: pinyon => pinyon.Services.AddSingleton<ILoggerProvider>(log));

        foreach (string key in (string[])["'nan'", "'grid'", "'basket'"])
        {
            log.Collector.Lines.Count(line => line.Contains("keeps values of") && line.Contains(key)).ShouldBe(1);
        }
    }

    private static async Task ShouldReturnFiveAsync<T>(Trio trio, T value, Func<T, int> read, bool isCached = false)
    {
        string key = $"{typeof(T)}";
        T[] results = await Task.WhenAll(trio.All.Concat(trio.All)
            .Select(cache => cache.GetOrCreateAsync(key, _ => ValueTask.FromResult(value)).AsTask()));
        results.Select(read).ShouldAllBe(number => number == 5, key);
        await trio.A.GetOrCreateAsync(key, _ => ValueTask.FromResult(value));
        (bool isFound, T? hit) = await trio.A.TryGetAsync<T>(key);
        isFound.ShouldBeTrue(key);
        read(hit!).ShouldBe(5, key);

        if (isCached) await trio.A.SetAsync(key, value);
        else await Assert.ThrowsAsync<NotSupportedException>(() => trio.A.SetAsync(key, value).AsTask());
        foreach (PinyonHybridCache cache in trio.All)
        {
            (await cache.TryGetAsync<T>(key)).Found.ShouldBe(isCached, key);
        }
    }

    [ImmutableObject(true)]
    internal sealed class Account
    {
        public int Balance { get; private set; }

        public static Account Of(int balance) => new() { Balance = balance };
    }

    internal readonly struct Amount(int cents)
    {
        public int Cents { get; } = cents;
    }

    internal sealed class Basket
    {
        public List<int> Items { get; } = [];
    }

    internal sealed class Order
    {
        private readonly List<int> _lines = [];

        public IReadOnlyList<int> Lines => _lines.AsReadOnly();

        public Order Add(int line)
        {
            _lines.Add(line);
            return this;
        }
    }

    internal sealed class Meter
    {
        private int _total;

        public int Reading => _total;

        public Meter Add(int amount)
        {
            _total += amount;
            return this;
        }
    }

    [JsonDerivedType(typeof(Bank), "bank")]
    internal abstract record Party;

    internal sealed record Bank(Party? Parent, Dictionary<string, Account> Accounts) : Party;

    internal sealed record Restorable(int Positional)
    {
        private int _reads;

        public int Initialized { get; init; }

        [JsonInclude]
        public int Included { get; internal set; }

        public Populating Inner { get; set; } = new();

        [JsonIgnore]
        public List<int> Populated => Inner.Items;

        [JsonIgnore]
        public List<int> Ignored { get; } = [];

        public int DerivedInConstructor { get; } = Positional;

        public int Sum => Positional + Initialized + Included + Populated.Sum() + DerivedInConstructor;

        public int DifferentEachTime => ++_reads;
    }

    internal sealed class Populating
    {
        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<int> Items { get; } = [];
    }

    [JsonSerializable(typeof(Amount?))]
    [JsonSerializable(typeof(Basket))]
    [JsonSerializable(typeof(Order))]
    [JsonSerializable(typeof(Meter))]
    [JsonSerializable(typeof(Party))]
    [JsonSerializable(typeof(Restorable))]
    internal sealed partial class Generated : JsonSerializerContext;

    private sealed class AccountLoader : ITypedLoader<Account>
    {
        public ValueTask<Account?> LoadAsync(string key, CancellationToken cancellationToken) => new(Account.Of(5));
    }
}
