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
            .AddGroup("int", (int id, CancellationToken _) => Task.FromResult(new Row(id, Text)))
            .AddGroup("string", (string _, CancellationToken _) => Task.FromResult(new Row(0, Text)))
            .AddGroup("bytes", group => group.ReplicaCount = 0);
        using IHost host = builder.Build();
        await host.StartAsync();
        await Worker.ServeAsync(workload => CreateAsync(workload, host.Services));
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
        // Typed hits use the keys of both members. Bytes are local only at their owner.
        (string operation, int[] numbers, string[] texts) = Parse(name);
        var byNumber = services.GetRequiredService<ITypedGroup<int, Row>>();
        var byText = services.GetRequiredService<ITypedGroup<string, Row>>();
        if (operation is "int") return Workload.Create(numbers, key => byNumber.GetAsync(key));
        if (operation is "string") return Workload.Create(texts, key => byText.GetAsync(key));

        var node = services.GetRequiredService<PinyonNode>();
        CacheGroup group = node.GetGroup("bytes");
        string[] local = [.. Keys.All.Where(key => group.GetOwner(key) == node.Self).Take(texts.Length)];
        foreach (string key in local) await SetAsync(key);
        return operation switch
        {
            "get" => Workload.Create(local, key => group.GetAsync(key)),
            "set" => Workload.Create(local, SetAsync),
            "copy" => Workload.Create(local, key =>
            {
                ArrayBufferWriter<byte> buffer = _buffer ??= new(Keys.ValueBytes);
                buffer.ResetWrittenCount();
                return group.CopyToAsync(key, buffer);
            }),
            _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
        };

        async ValueTask<bool> SetAsync(string key)
        {
            await group.SetAsync(key, new CacheValue(Bytes));
            return true;
        }
    }

    private sealed record Row(int Id, string Text);
}
