using System.Globalization;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks;

/// <summary>The reads of typed groups, and the same reads of a <see cref="MemoryCache"/>.</summary>
/// <remarks>
/// A workload's name is the type of its keys, their number, and a variant, as in "guid-100-own". The variants are
/// "all", "own" and "remote" for the keys' owners, "six" for six groups, and "writes" and "tags" for a timer that
/// changes other keys. The type "none" uses no cache, and so measures the loop.
/// </remarks>
internal sealed class TypedWorkloads(IServiceProvider? services)
{
    /// <summary>The groups with integer keys. A workload uses the first, unless it names a number of groups.</summary>
    private const int IntGroups = 20;

    /// <summary>The length of a row's text, with which a row takes 192 bytes of the heap.</summary>
    private const int TextLength = 68;

    private const int FirstNumber = 100_000;
    private const int HeapKeys = 100_000;
    private const int SteadyKeys = 50_000;

    private static readonly TimeSpan WriteInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>Longer than the ten seconds for which an owner without space grants a copy.</summary>
    private static readonly TimeSpan SteadyTime = TimeSpan.FromSeconds(11);

    private readonly MemoryCache[] _memoryCaches =
        [.. Enumerable.Range(0, IntGroups).Select(_ => new MemoryCache(new MemoryCacheOptions()))];

    private static IEnumerable<int> Numbers => Enumerable.Range(FirstNumber, int.MaxValue - FirstNumber);

    /// <summary>Starts a node, and serves the driver's requests.</summary>
    /// <param name="name">The name of this node.</param>
    /// <param name="members">All members, each as NAME=HOST:PORT.</param>
    /// <param name="settings">The configuration, as KEY=VALUE.</param>
    public static async Task ServeAsync(string name, string[] members, string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { Args = settings });
        PinyonBuilder pinyon = builder.AddPinyon(options => options.Name = name)
            .UseStatic(members)
            .AddKeyFormat(key => $"{key.Tenant}:{key.Id}", Pair.Parse);
        for (int group = 0; group < IntGroups; group++) AddGroup<int>($"int{group}");
        AddGroup<string>("string0");
        AddGroup<Guid>("guid0");
        AddGroup<DateOnly>("date0");
        AddGroup<Pair>("pair0");
        using IHost host = builder.Build();
        await host.StartAsync();
        await new TypedWorkloads(host.Services).ServeAsync();

        void AddGroup<TKey>(string group)
            where TKey : notnull => pinyon.AddGroup(
            group,
            (TKey _, CancellationToken _) => Task.FromResult<Row?>(null),
            options => options.TimeToLive = TimeSpan.FromHours(1));
    }

    /// <summary>Serves the driver's requests, with a <see cref="MemoryCache"/> if there are no services.</summary>
    public Task ServeAsync() => Worker.ServeAsync(CreateAsync, CountAsync);

    private static Row CreateRow() => new(FirstNumber, new string('x', TextLength));

    private static Guid CreateGuid(int number)
    {
        Span<byte> bytes = stackalloc byte[16];
        new Random(number).NextBytes(bytes);
        return new Guid(bytes);
    }

    private Task<Workload> CreateAsync(string name)
    {
        string[] parts = name.Split('-');
        (string type, int count, string variant) = (parts[0], int.Parse(parts[1]), parts[2]);
        Row row = CreateRow();
        return type switch
        {
            "none" => Task.FromResult(Workload.Create([.. Numbers.Take(count)], _ => new ValueTask<Row?>(row))),
            "int" when variant is "six" => CreateForGroupsAsync(count, groups: 6),
            "int" => CreateAsync(type, Numbers, count, variant),
            "string" => CreateAsync(type, Keys.All, count, variant),
            "guid" => CreateAsync(type, Numbers.Select(CreateGuid), count, variant),
            "date" => CreateAsync(type, Numbers.Select(DateOnly.FromDayNumber), count, variant),
            "pair" => CreateAsync(type, Numbers.Select(number => new Pair(number % 7, number)), count, variant),
            _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
        };
    }

    private async Task<Workload> CreateAsync<TKey>(string type, IEnumerable<TKey> all, int count, string variant)
        where TKey : notnull
    {
        TKey[] keys = [.. SelectByOwner(all, variant).Take(count)];
        TKey[] written = [.. all.Skip(4 * count).Take(variant is "writes" or "tags" ? 100 : 0)];
        if (services is null)
        {
            MemoryCache cache = Fill(_memoryCaches[0], keys);
            return AddWrites(Workload.Create(keys, key => new ValueTask<Row?>(cache.Get<Row>(key))), key =>
            {
                cache.Set(key, CreateRow());
                return default;
            });
        }

        ITypedGroup<TKey, Row> group = await FillAsync($"{type}0", keys);
        return AddWrites(Workload.Create(keys, key => group.GetAsync(key)), key =>
            variant is "tags" ? group.RemoveByTagAsync($"{key}") : group.SetAsync(key, CreateRow()));

        Workload AddWrites(Workload reads, Func<TKey, ValueTask> write)
        {
            if (written.Length > 0) reads.Background = (WriteInterval, tick => write(written[tick % written.Length]));
            return reads;
        }
    }

    private async Task<Workload> CreateForGroupsAsync(int count, int groups)
    {
        int[] ids = [.. Numbers.Take(count / groups)];
        (int Group, int Id)[] keys = [.. Enumerable.Range(0, groups).SelectMany(_ => ids, (group, id) => (group, id))];
        if (services is null)
        {
            MemoryCache[] caches = [.. _memoryCaches[^groups..].Select(cache => Fill(cache, ids))];
            return Workload.Create(keys, key => new ValueTask<Row?>(caches[key.Group].Get<Row>(key.Id)));
        }

        ITypedGroup<int, Row>[] filled = await FillGroupsAsync(groups, ids);
        return Workload.Create(keys, key => filled[key.Group].GetAsync(key.Id));
    }

    private Task<double> CountAsync(string name) => name.Split('-') switch
    {
        ["heap"] => MeasureHeapAsync(),
        ["trips", var groups] => CountRoundTripsAsync(int.Parse(groups)),
        _ => throw new ArgumentException($"Unknown figure '{name}'.", nameof(name)),
    };

    /// <summary>Returns the bytes of the managed heap for each object that the cache holds.</summary>
    private async Task<double> MeasureHeapAsync()
    {
        int[] keys = [.. SelectByOwner(Numbers, "own").Take(HeapKeys)];
        ITypedGroup<int, Row>? group = services is null ? null : await WriteAsync("int0", keys);
        long before = GC.GetTotalMemory(forceFullCollection: true);
        if (group is null) Fill(_memoryCaches[0], keys);
        else await ReadAsync(group, keys);
        return (double)(GC.GetTotalMemory(forceFullCollection: true) - before) / keys.Length;
    }

    /// <summary>Returns the share of steady reads of the other node's keys that wait for that node.</summary>
    private async Task<double> CountRoundTripsAsync(int groups)
    {
        int[] ids = [.. SelectByOwner(Numbers, "remote").Take(SteadyKeys / groups)];
        ITypedGroup<int, Row>[] filled = await FillGroupsAsync(groups, ids);
        long reads = 0;
        long roundTrips = 0;
        using var end = new CancellationTokenSource(SteadyTime, TimeProvider.System);
        for (var random = new Random(1); !end.IsCancellationRequested; reads++)
        {
            ValueTask<Row?> read = filled[random.Next(groups)].GetAsync(ids[random.Next(ids.Length)]);
            if (!read.IsCompleted) roundTrips++;
            await read;

            // Hits must not outnumber the round trips merely because they are faster.
            if (reads % 100 == 0) await Task.Delay(TimeSpan.FromMilliseconds(1), TimeProvider.System);
        }

        return (double)roundTrips / reads;
    }

    private IEnumerable<TKey> SelectByOwner<TKey>(IEnumerable<TKey> keys, string variant)
    {
        if (services?.GetRequiredService<PinyonNode>() is not { } node || variant is not ("own" or "remote"))
        {
            return keys;
        }

        return keys.Where(key => (node.GetOwner(Format(key)) == node.Self) == (variant is "own"));

        static string Format(TKey key) => key switch
        {
            DateOnly date => date.ToString("O", CultureInfo.InvariantCulture),
            Pair pair => $"{pair.Tenant}:{pair.Id}",
            _ => $"{key}",
        };
    }

    private static MemoryCache Fill<TKey>(MemoryCache cache, TKey[] keys)
        where TKey : notnull
    {
        foreach (TKey key in keys) cache.Set(key, CreateRow());
        return cache;
    }

    private async Task<ITypedGroup<int, Row>[]> FillGroupsAsync(int groups, int[] ids)
    {
        var filled = new ITypedGroup<int, Row>[groups];
        for (int i = 0; i < groups; i++) filled[i] = await FillAsync($"int{IntGroups - 1 - i}", ids);
        return filled;
    }

    private async Task<ITypedGroup<TKey, Row>> FillAsync<TKey>(string name, TKey[] keys)
        where TKey : notnull
    {
        ITypedGroup<TKey, Row> group = await WriteAsync(name, keys);
        await ReadAsync(group, keys);
        await ReadAsync(group, keys);
        return group;
    }

    private async Task<ITypedGroup<TKey, Row>> WriteAsync<TKey>(string name, TKey[] keys)
        where TKey : notnull
    {
        var group = services!.GetRequiredKeyedService<ITypedGroup<TKey, Row>>(name);
        Row row = CreateRow();
        foreach (TKey[] batch in keys.Chunk(1000)) await group.SetManyAsync(batch.ToDictionary(key => key, _ => row));
        return group;
    }

    private static async Task ReadAsync<TKey>(ITypedGroup<TKey, Row> group, TKey[] keys)
        where TKey : notnull
    {
        foreach (TKey[] batch in keys.Chunk(500)) await group.GetManyAsync(batch);
    }

    private sealed record Row(int Id, string Text);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Pair(int Tenant, int Id)
    {
        public static Pair Parse(string text)
        {
            int colon = text.IndexOf(':');
            return new(int.Parse(text.AsSpan(0, colon)), int.Parse(text.AsSpan(colon + 1)));
        }
    }
}
