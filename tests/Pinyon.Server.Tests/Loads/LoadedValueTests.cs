using System.Text;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using static Pinyon.CacheEntryStatus;

namespace Pinyon.Server.Tests.Loads;

/// <summary>Runs the cases of freshness, revalidation and status through every front end.</summary>
public sealed class LoadedValueTests(LoadCluster cluster) : IClassFixture<LoadCluster>
{
    private static readonly LoadResult Down = LoadResult.Failed("down");
    private static readonly LoadResult Confirmed = LoadResult.NotModified with { TimeToLive = TimeSpan.FromHours(1) };

    public static TheoryData<Route> Routes => [.. Enum.GetValues<Route>()];

    // A server's batch reads a large value twice, first for its length, and reports the status of the second read.
    public static TheoryData<Route, int> RoutesAndLengths =>
    [
        .. from route in Enum.GetValues<Route>()
           from length in (int[])[3, 100_000]
           where length == 3 || route is not (Route.RestBatch or Route.GrpcBatch)
           select (route, length),
    ];

    [Theory]
    [MemberData(nameof(RoutesAndLengths))]
    public async Task Every_answer_says_where_its_value_comes_from(Route route, int length)
    {
        var client = new LoadClient(cluster, route);
        string value = new('x', length);
        string key = cluster.AddKey(Text(value) with { IsCacheable = false }, Expired(value), Confirmed);

        await client.ShouldReadAsync(key, value, Uncacheable);
        await client.ShouldReadAsync(key, value, Loaded);
        await client.ShouldReadAsync(key, value, Revalidated);
        await client.ShouldReadAsync(key, value, Hit);
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task An_expired_value_is_returned_at_once_while_one_refresh_runs(Route route)
    {
        var client = new LoadClient(cluster, route);
        var refresh = new TaskCompletionSource<LoadResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        LoadResult first = Expired("old") with { StaleWhileRevalidate = TimeSpan.FromHours(1) };
        int loads = 0;
        string key = cluster.AddKey(_ => Interlocked.Increment(ref loads) == 1 ? Task.FromResult(first) : refresh.Task);
        await client.ShouldReadAsync(key, "old", Loaded);

        for (int i = 0; i < 3; i++) await client.ShouldReadAsync(key, "old", Stale);
        refresh.SetResult(Text("new"));

        await Wait.UntilAsync(async () => (await client.ReadAsync(key)).Value is "new");
        loads.ShouldBe(2);
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_soft_purge_reloads_a_key_and_keeps_its_fallback(Route route)
    {
        var client = new LoadClient(cluster, route);
        string key = cluster.AddKey(Text("old"), Text("new"), Down);
        (await client.SoftPurgeAsync(key)).ShouldBeFalse();
        await client.ShouldReadAsync(key, "old", Loaded);

        (await client.SoftPurgeAsync(key)).ShouldBeTrue();
        await client.ShouldReadAsync(key, "new", Loaded);
        (await client.SoftPurgeAsync(key)).ShouldBeTrue();
        await client.ShouldReadAsync(key, "new", Stale);
    }

    [Theory]
    [MemberData(nameof(Routes))]
    public async Task A_written_value_is_refreshed_and_has_a_fallback(Route route)
    {
        var client = new LoadClient(cluster, route);
        var refreshed = new LoadClient(cluster, route, LoadCluster.RefreshedGroup);
        string failing = cluster.AddKey(Down);
        string changed = cluster.AddKey(Text("loaded"));

        await client.SetAsync(failing, "written", milliseconds: 1);
        await refreshed.SetAsync(changed, "written", milliseconds: 3_600_000);

        await Wait.UntilAsync(async () => (await refreshed.ReadAsync(changed)).Value is "loaded");
        await Wait.UntilAsync(async () => (await cluster.Rest.SendAsync($"GET {client.GetPath(failing)}"))
            .Headers["Cache-Status"].Contains("stale-if-error", StringComparison.Ordinal));
        await client.ShouldReadAsync(failing, "written", Stale);
    }

    [Theory]
    [InlineData(3)]
    [InlineData(100_000)]
    public async Task An_ETag_outlasts_a_revalidation_but_not_a_write(int length)
    {
        LoadResult expired = Expired(new string('x', length));
        LoadResult again = LoadResult.NotModified with { TimeToLive = TimeSpan.Zero };
        string path = new LoadClient(cluster, Route.Rest).GetPath(cluster.AddKey(expired, again, again, Confirmed));
        string eTag = (await SendAsync("GET")).ETag;

        (await SendAsync("GET", $"If-None-Match: {eTag}")).ShouldHaveStatus(304).ETag.ShouldBe(eTag);
        (await SendAsync("GET", $"If-Range: {eTag}", "Range: bytes=1-2")).ShouldHaveStatus(206).Text.ShouldBe("xx");
        (await SendAsync("GET")).ETag.ShouldBe(eTag);
        (await SendAsync("GET", $"If-Match: {eTag}")).ShouldHaveStatus(200).ETag.ShouldBe(eTag);
        (await SendAsync("PUT", $"If-Match: {eTag}")).ShouldHaveStatus(204).ETag.ShouldNotBe(eTag);

        (await SendAsync("GET", $"If-None-Match: {eTag}")).ShouldHaveStatus(200);
        (await SendAsync("PUT", $"If-Match: {eTag}")).ShouldHaveStatus(412);

        Task<RestReply> SendAsync(string method, params string[] headers) =>
            cluster.Rest.SendAsync($"{method} {path}", method is "PUT" ? "new" : null, headers);
    }

    [Fact]
    public async Task A_loaded_value_expires_by_default_and_a_group_without_an_origin_sends_no_status()
    {
        string path = new LoadClient(cluster, Route.Rest).GetPath(cluster.AddKey(Text("value")));
        await cluster.Rest.SendAsync("PUT /v1/groups/default/keys/pine", "value");

        RestReply loaded = await cluster.Rest.SendAsync($"GET {path}");
        RestReply written = await cluster.Rest.SendAsync("GET /v1/groups/default/keys/pine");

        long.Parse(loaded.Headers["Pinyon-TTL-Ms"]).ShouldBeInRange(1, 60_000);
        written.ShouldHaveStatus(200).Headers.ContainsKey("Cache-Status").ShouldBeFalse();
    }

    private static LoadResult Text(string text) => LoadResult.Found(Encoding.UTF8.GetBytes(text));

    private static LoadResult Expired(string text) => Text(text) with { TimeToLive = TimeSpan.Zero, Validator = "v1" };
}
