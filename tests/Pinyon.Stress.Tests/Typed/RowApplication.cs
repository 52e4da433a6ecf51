using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Pinyon.Stress.Tests.Typed;

/// <summary>An application that caches a <see cref="RowTable"/> in a typed group, and serves it over HTTP.</summary>
internal static class RowApplication
{
    public const string Command = "row-application";

    private const string Group = "rows";

    /// <summary>The time between a loader's query and its result, in which a write can overtake the load.</summary>
    private static readonly TimeSpan LoadDelay = TimeSpan.FromMilliseconds(2);

    public static async Task<int> RunAsync(string[] arguments)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(arguments);
        builder.Logging.AddFilter("Microsoft.AspNetCore", LogLevel.Warning);
        builder.Logging.AddSimpleConsole(options => options.TimestampFormat = "HH:mm:ss.fff ");
        using var table = new RowTable(builder.Configuration["Table"]!);

        PinyonBuilder pinyon = builder.AddPinyon(options => options.MemoryBytes = 16 << 20);
        bool cachesEntities = builder.Configuration["Entities"] is "True";
        if (cachesEntities) AddEntities(pinyon, table);
        else AddRecords(pinyon, table);

        await using WebApplication app = builder.Build();
        app.UseDeveloperExceptionPage();
        app.MapGet("/state", GetState);
        if (cachesEntities) MapEntities(app);
        else MapRecords(app);
        await app.RunAsync();
        return 0;
    }

    private static void AddRecords(PinyonBuilder pinyon, RowTable table) => pinyon.AddGroup(
        Group,
        async (int id, CancellationToken token) =>
        {
            long number = table[id];
            await Task.Delay(LoadDelay, TimeProvider.System, token);
            return Row.IsDeletion(number) ? null : new Row(id, number);
        },
        entryOptions: (id, _) => GetOptions(id) with { TimeToLive = Timeout.InfiniteTimeSpan });

    // One call at a time makes the loads merge. A missing row is an entity too, so that it has its row's tag.
    private static void AddEntities(PinyonBuilder pinyon, RowTable table) => pinyon.AddBatchGroup(
        Group,
        async (IReadOnlyList<int> ids, CancellationToken token) =>
        {
            var entities = ids.ToDictionary(id => id, id => new RowEntity(new Row(id, table[id])));
            await Task.Delay(LoadDelay, TimeProvider.System, token);
            return entities;
        },
        group => group.MaxConcurrentLoads = 1,
        (id, _) => GetOptions(id) with { TimeToLive = Timeout.InfiniteTimeSpan });

    private static void MapRecords(WebApplication app)
    {
        MapReadsAndRemovals<Row>(app, row => row);
        app.MapPost("/set/{id}/{number}", (int id, long number, ITypedGroup<int, Row> rows) =>
            rows.SetAsync(id, new Row(id, number), GetOptions(id)));
    }

    // An entity cannot be written, so its writer removes it.
    private static void MapEntities(WebApplication app)
    {
        MapReadsAndRemovals<RowEntity>(app, entity => entity!.Take());
        app.MapPost("/set/{id}/{number}", (int id, ITypedGroup<int, RowEntity> rows) => rows.RemoveAsync(id));
    }

    private static void MapReadsAndRemovals<T>(WebApplication app, Func<T?, Row?> toRow)
    {
        var rows = app.Services.GetRequiredService<ITypedGroup<int, T>>();
        app.MapGet("/rows", (int[] id) => Task.WhenAll(id.Select(async each => toRow(await rows.GetAsync(each)))));
        app.MapGet("/batch", async (int[] id) => (await rows.GetManyAsync(id)).Select(result => toRow(result.Value)));
        app.MapPost("/remove/{id}", (int id) => rows.RemoveAsync(id));
        app.MapPost("/remove-tag/{id}", (int id) => rows.RemoveByTagAsync($"row {id}"));
    }

    // No value expires, so that only a write can end a stale one.
    private static TypedEntryOptions GetOptions(int id) => new() { Tags = [$"row {id}"] };

    private static InstanceState GetState(PinyonNode node)
    {
        CacheGroup group = node.GetGroup(Group);
        bool isSettled = node.Api.Health.HasFinishedJoining()
            && node.Statistics.Migration is { SlotsImporting: 0, SlotsMigrating: 0 };
        int[] ids = [.. Enumerable.Range(0, RowTable.RowCount)];
        return new InstanceState(
            isSettled,
            [.. ids.Select(id => group.Router.Local.GetOwnerName($"{id}"))],
            group.Api.L2.Counters.L1Hits.Value);
    }
}

/// <summary>A mutable object with a cycle, of which each caller needs its own copy.</summary>
internal sealed class RowEntity
{
    private Row? _row;

    public RowEntity(Row row)
    {
        _row = row;
        Parent = this;
    }

    public RowEntity Parent { get; }

    /// <summary>Returns the row, and throws if another caller has had this object.</summary>
    public Row Take() => Interlocked.Exchange(ref Parent._row, null) ?? throw new InvalidOperationException("Shared.");
}

/// <summary>What an instance of <see cref="RowApplication"/> reports about itself.</summary>
/// <param name="IsSettled">Whether the instance has joined, and migrates no slot.</param>
/// <param name="Owners">The name of the instance that serves each row at present.</param>
/// <param name="LocalHits">The number of reads that the instance has served from its own objects.</param>
internal sealed record InstanceState(bool IsSettled, string[] Owners, long LocalHits);
