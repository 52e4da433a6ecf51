using System.Buffers;
using BitFaster.Caching.Lfu;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks;

/// <summary>The calls of typed groups and byte groups that stay in the process, and those of local caches.</summary>
/// <remarks>A workload's name is an operation and the number of keys, as in "int-100".</remarks>
internal static class GroupWorkloads
{
    private const int BatchSize = 10;

    private static readonly string Text = new('x', Keys.ValueBytes);
    private static readonly byte[] Bytes = new byte[Keys.ValueBytes];

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _buffer;

    /// <summary>Starts a node, and serves the driver's requests.</summary>
    /// <param name="name">The name of this node.</param>
    /// <param name="members">All members, each as NAME=HOST:PORT.</param>
    public static async Task ServeAsync(string name, string[] members)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.AddPinyon(options => options.Name = name)
            .UseStatic(members)
            .AddGroup("int", (int id, CancellationToken _) => Task.FromResult(new Row(id, Text)), KeepForAnHour)
            .AddGroup("string", (string _, CancellationToken _) => Task.FromResult(new Row(0, Text)), KeepForAnHour)
            .AddGroup("mutable", (string _, CancellationToken _) => Task.FromResult(new Draft()))
            .AddGroup(
                "missing",
                (string _, CancellationToken _) => Task.FromResult<int?>(null),
                group => group.NotFoundTimeToLive = TimeSpan.FromMinutes(1))
            .AddGroup("bytes", group => group.ReplicaCount = 0);
        using IHost host = builder.Build();
        await host.StartAsync();
        await Worker.ServeAsync(workload => CreateAsync(workload, host.Services));

        // No value may expire during a run.
        static void KeepForAnHour(GroupOptions group) => group.TimeToLive = TimeSpan.FromHours(1);
    }

    public static Workload CreateForMemoryCache(string name)
    {
        var cache = new MemoryCache(new MemoryCacheOptions());
        (string operation, int[] numbers, string[] texts) = Parse(name);
        foreach (int number in numbers) cache.Set(number, new Row(number, Text));
        foreach (string text in texts) cache.Set(text, new Row(0, Text));
        return operation switch
        {
            "int" => Workload.Create(numbers, key => new ValueTask<Row?>(cache.Get<Row>(key))),
            "set" => Workload.Create(texts, key => new ValueTask<byte[]>(cache.Set(key, Bytes))),
            _ => Workload.Create(texts, key => new ValueTask<Row?>(cache.Get<Row>(key))),
        };
    }

    public static Workload CreateForBitFaster(string name)
    {
        (string operation, int[] numbers, string[] texts) = Parse(name);
        var byNumber = new ConcurrentLfu<int, Row>(capacity: 2 * numbers.Length);
        var byText = new ConcurrentLfu<string, Row>(capacity: 2 * texts.Length);
        var row = new Row(0, Text);
        return operation switch
        {
            "int" => Workload.Create(
                numbers, key => new ValueTask<Row>(byNumber.GetOrAdd(key, static id => new Row(id, Text)))),
            "set" => Workload.Create(texts, key =>
            {
                byText.AddOrUpdate(key, row);
                return new ValueTask<Row>(row);
            }),
            _ => Workload.Create(texts, key => new ValueTask<Row>(byText.GetOrAdd(key, static _ => new Row(0, Text)))),
        };
    }

    private static (string Operation, int[] Numbers, string[] Texts) Parse(string name)
    {
        string[] parts = name.Split('-');
        int count = int.Parse(parts[1]);
        return (parts[0], [.. Enumerable.Range(100_000, count)], [.. Keys.All.Take(count)]);
    }

    private static async Task<Workload> CreateAsync(string name, IServiceProvider services)
    {
        // Typed hits use the keys of both members. The other calls are local only at their key's owner.
        (string operation, int[] numbers, string[] texts) = Parse(name);
        var byId = services.GetRequiredService<ITypedGroup<int, Row>>();
        var byText = services.GetRequiredService<ITypedGroup<string, Row>>();
        if (operation is "int") return Workload.Create(await FillAsync(byId, numbers), key => byId.GetAsync(key));
        if (operation is "string") return Workload.Create(await FillAsync(byText, texts), key => byText.GetAsync(key));

        var node = services.GetRequiredService<PinyonNode>();
        CacheGroup group = node.GetGroup("bytes");
        string[] local = [.. Keys.All.Where(key => group.GetOwner(key) == node.Self).Take(texts.Length)];
        if (operation.Split('.') is ["typed", var call]) return await CreateTypedAsync(call, local, services);

        var initial = new CacheValue(operation is "increment" ? "0"u8.ToArray() : Bytes);
        foreach (string key in local) await group.SetAsync(key, initial);
        return CreateForBytes(operation, local, group);
    }

    /// <summary>Loads the keys, and reads them again, because an own key becomes local at its first hit.</summary>
    private static async Task<TKey[]> FillAsync<TKey>(ITypedGroup<TKey, Row> group, TKey[] keys)
        where TKey : notnull
    {
        foreach (TKey[] batch in keys.Chunk(100))
        {
            await group.GetManyAsync(batch);
            await group.GetManyAsync(batch);
        }

        return keys;
    }

    private static Workload CreateForBytes(string operation, string[] keys, CacheGroup group)
    {
        var value = new CacheValue(Bytes);
        CacheKey[][] batches = [.. keys.Select(key => new CacheKey(key)).Chunk(BatchSize)];
        BatchWrite[][] writes = [.. keys.Select(key => new BatchWrite(key, value)).Chunk(BatchSize)];
        string[] tags = ["tag"];
        var hour = TimeSpan.FromHours(1);
        return operation switch
        {
            "get" => Workload.Create(keys, key => group.GetAsync(key)),
            "set" => Workload.CreateWithoutResult(keys, key => group.SetAsync(key, new CacheValue(Bytes))),
            "copy" => Workload.Create(keys, key =>
            {
                ArrayBufferWriter<byte> buffer = _buffer ??= new(Keys.ValueBytes);
                buffer.ResetWrittenCount();
                return group.CopyToAsync(key, buffer);
            }),
            "kept" => Workload.Create([.. batches.SelectMany(batch => batch)], key => group.GetAsync(key)),
            "present" => Workload.Create(keys, key => group.GetIfPresentAsync(key)),
            "open" => Workload.CreateWithoutResult(
                keys, async key => await (await group.OpenReadAsync(key))!.DisposeAsync()),
            "lease" => Workload.Create(
                keys, async key => (await group.GetOrLeaseAsync(key, CacheGroup.MaxLeaseDuration)).Entry),
            "touch" => Workload.Create(keys, key => group.TouchAsync(key)),
            "explain" => Workload.Create(keys, key => group.ExplainAsync(key)),
            "getmany" => Workload.Create(batches, async batch => (await group.GetManyAsync(batch))[^1].Entry),
            "tagged" => Workload.CreateWithoutResult(keys, key => group.SetAsync(key, value with { Tags = tags })),
            "tryset" => Workload.Create(
                keys, async key => (await group.TrySetAsync(key, value, WriteCondition.IfPresent)).IsStored),
            "setmany" => Workload.Create(writes, batch => group.SetManyAsync(batch)),
            "expire" => Workload.Create(
                keys, async key => (await group.ChangeExpirationAsync(key, new() { TimeToLive = hour })).IsStored),
            "increment" => Workload.Create(keys, key => group.IncrementAsync(key)),
            "remove" => Workload.Create(keys, async key =>
            {
                await group.SetAsync(key, value);
                return await group.RemoveAsync(key);
            }),
            "purge" => Workload.Create(keys, async key =>
            {
                await group.SetAsync(key, value);
                return await group.SoftPurgeAsync(key);
            }),
            "removemany" => Workload.Create([.. writes.Zip(batches)], async batch =>
            {
                await group.SetManyAsync(batch.First);
                return (await group.RemoveManyAsync(batch.Second))[^1].IsRemoved;
            }),
            "count" => Workload.Create(keys, async _ => await group.CountAsync() == keys.Length),
            "scan" => Workload.Create(keys, async _ => await group.ScanAllAsync().CountAsync() == keys.Length),
            "tag" => Workload.CreateWithoutResult(keys, key => group.RemoveByTagAsync(key)),
            "prefix" => Workload.CreateWithoutResult(keys, key => group.RemoveByPrefixAsync(key)),
            "clear" => Workload.CreateWithoutResult(keys, _ => group.ClearAsync()),
            _ => throw new ArgumentException($"Unknown workload '{operation}'.", nameof(operation)),
        };
    }

    private static async Task<Workload> CreateTypedAsync(string operation, string[] keys, IServiceProvider services)
    {
        var rows = services.GetRequiredService<ITypedGroup<string, Row>>();
        var drafts = services.GetRequiredService<ITypedGroup<string, Draft>>();
        var missing = services.GetRequiredService<ITypedGroup<string, int?>>();
        var row = new Row(0, Text);
        string[][] batches = [.. keys.Chunk(BatchSize)];
        KeyValuePair<string, Row>[][] writes = [.. keys.Select(key => KeyValuePair.Create(key, row)).Chunk(BatchSize)];
        await FillAsync(rows, keys);
        return operation switch
        {
            "present" => Workload.Create(keys, key => rows.GetIfPresentAsync(key)),
            "mutable" => Workload.Create(keys, key => drafts.GetAsync(key)),
            "missing" => Workload.Create(keys, async key => await missing.GetAsync(key) is null),
            "getmany" => Workload.Create(batches, async batch => (await rows.GetManyAsync(batch))[^1].Value),
            "set" => Workload.CreateWithoutResult(keys, key => rows.SetAsync(key, row)),
            "setmany" => Workload.Create(writes, batch => rows.SetManyAsync(batch)),
            "load" => Workload.Create(keys, async key =>
            {
                await rows.RemoveAsync(key);
                return await rows.GetAsync(key);
            }),
            _ => throw new ArgumentException($"Unknown workload '{operation}'.", nameof(operation)),
        };
    }

    private sealed record Row(int Id, string Text);

    private sealed class Draft
    {
        public int Id { get; set; }

        public string Text { get; set; } = GroupWorkloads.Text;
    }
}
