using Microsoft.AspNetCore.Builder;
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

        // No value expires, so that only a write can end a stale one.
        builder.AddPinyon(options => options.MemoryBytes = 16 << 20).AddGroup(
            Group,
            async (int id, CancellationToken token) =>
            {
                long number = table[id];
                await Task.Delay(LoadDelay, TimeProvider.System, token);
                return Row.IsDeletion(number) ? null : new Row(id, number);
            },
            entryOptions: (id, _) => GetOptions(id) with { TimeToLive = Timeout.InfiniteTimeSpan });

        await using WebApplication app = builder.Build();
        app.UseDeveloperExceptionPage();
        app.MapGet("/rows", (int[] id, ITypedGroup<int, Row> rows) =>
            Task.WhenAll(id.Select(each => rows.GetAsync(each).AsTask())));
        app.MapGet("/batch", async (int[] id, ITypedGroup<int, Row> rows) =>
            (await rows.GetManyAsync(id)).Select(result => result.Error is { } error ? throw error : result.Value));
        app.MapPost("/set/{id}/{number}", (int id, long number, ITypedGroup<int, Row> rows) =>
            rows.SetAsync(id, new Row(id, number), GetOptions(id)));
        app.MapPost("/remove/{id}", (int id, ITypedGroup<int, Row> rows) => rows.RemoveAsync(id));
        app.MapPost("/remove-tag/{id}", (int id, ITypedGroup<int, Row> rows) => rows.RemoveByTagAsync($"row {id}"));
        app.MapGet("/state", GetState);
        await app.RunAsync();
        return 0;
    }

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

/// <summary>What an instance of <see cref="RowApplication"/> reports about itself.</summary>
/// <param name="IsSettled">Whether the instance has joined, and migrates no slot.</param>
/// <param name="Owners">The name of the instance that serves each row at present.</param>
/// <param name="LocalHits">The number of reads that the instance has served from its own objects.</param>
internal sealed record InstanceState(bool IsSettled, string[] Owners, long LocalHits);
