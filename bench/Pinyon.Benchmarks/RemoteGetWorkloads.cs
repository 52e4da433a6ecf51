using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks;

/// <summary>Gets of another member's keys by a node without local copies, as objects and as the same bytes.</summary>
internal static class RemoteGetWorkloads
{
    private const int KeyCount = 1000;

    /// <summary>Starts a node, and serves the driver's requests.</summary>
    /// <param name="name">The name of this node.</param>
    /// <param name="members">All members, each as NAME=HOST:PORT.</param>
    public static async Task ServeAsync(string name, string[] members)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.AddPinyon(options => options.Name = name)
            .Configure(options => options.EnableLocalCache = false)
            .UseStatic(members)
            .AddGroup("typed", (string _, CancellationToken _) => Task.FromResult(CreateRow()), Configure)
            .AddGroup("bytes", Configure);
        using IHost host = builder.Build();
        await host.StartAsync();
        await Worker.ServeAsync(workload => CreateAsync(workload, host.Services));

        static void Configure(GroupOptions group)
        {
            group.TimeToLive = TimeSpan.FromHours(1);
            group.ReplicaCount = 0;
        }
    }

    private static Row CreateRow() => new(0, new string('x', Keys.ValueBytes));

    private static async Task<Workload> CreateAsync(string name, IServiceProvider services)
    {
        var node = services.GetRequiredService<PinyonNode>();
        var rows = services.GetRequiredService<ITypedGroup<string, Row>>();
        CacheGroup bytes = node.GetGroup("bytes");
        string[] keys = [.. Keys.All.Where(key => node.GetOwner(key) != node.Self).Take(KeyCount)];
        var value = new CacheValue(JsonSerializer.SerializeToUtf8Bytes(CreateRow()));
        await rows.GetManyAsync(keys);
        foreach (string key in keys) await bytes.SetAsync(key, value);
        return name switch
        {
            "typed" => Workload.Create(keys, key => rows.GetAsync(key)),
            "bytes" => Workload.Create(keys, key => bytes.GetAsync(key)),
            "json" => Workload.Create(
                keys, async key => JsonSerializer.Deserialize<Row>((await bytes.GetAsync(key))!.Value.Bytes.Span)),
            _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
        };
    }

    private sealed record Row(int Id, string Text);
}
