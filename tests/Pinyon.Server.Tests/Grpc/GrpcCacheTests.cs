using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.TestKit;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests that each method of <c>pinyon.v1.Cache</c> does what cache.proto says.</summary>
public sealed class GrpcCacheTests(GrpcServer server) : IClassFixture<GrpcServer>
{
    private readonly Cache.CacheClient _cache = server.Client;

    [Fact]
    public async Task An_entry_set_with_options_is_readable_through_gRPC_and_REST()
    {
        var key = ByteString.CopyFrom(0xFF, (byte)'/', (byte)'k');
        var options = new EntryOptions { Ttl = Seconds(600), ContentType = "text/csv" };

        SetResponse set = await _cache.SetAsync(new() { Key = key, Value = Bytes("a,b"), Options = options }, Options);

        Entry entry = (await _cache.GetAsync(new() { Key = key }, Options)).Entry;
        (entry.Value, entry.Length, entry.Version, entry.ContentType)
            .ShouldBe((Bytes("a,b"), 3, set.Version, "text/csv"));
        entry.Ttl.Seconds.ShouldBeInRange(500, 600);
        using var http = new HttpClient();
        var url = new Uri($"http://127.0.0.1:{server.HttpPort}/v1/groups/default/keys/%FF%2Fk");
        (await http.GetStringAsync(url, Cancellation)).ShouldBe("a,b");
    }

    [Fact]
    public async Task Get_distinguishes_an_empty_value_from_a_miss()
    {
        await _cache.SetAsync("empty", ByteString.Empty);

        (await _cache.GetAsync("empty")).ShouldNotBeNull().Ttl.ShouldBeNull();
        (await _cache.GetAsync("empty", group: "other")).ShouldBeNull();
    }

    [Fact]
    public async Task Get_loads_a_missing_key_unless_SkipLoad_is_set()
    {
        var request = new GetRequest { Group = "files", Key = Bytes("a.txt"), SkipLoad = true };

        (await _cache.GetAsync(request, Options)).Entry.ShouldBeNull();
        (await _cache.GetAsync("a.txt", "files"))!.Value.ShouldBe(Bytes("from the origin"));
    }

    [Fact]
    public async Task A_failed_write_condition_is_a_response_field_rather_than_an_error()
    {
        SetResponse first = await _cache.SetAsync("cas", Bytes("1"), new() { Absent = true });
        SetResponse present = await _cache.SetAsync("cas", Bytes("2"), new() { Absent = true });
        SetResponse second = await _cache.SetAsync("cas", Bytes("3"), new() { Version = first.Version });
        SetResponse stale = await _cache.SetAsync("cas", Bytes("4"), new() { Version = first.Version });

        (first.Stored, present.Stored, second.Stored, stale.Stored).ShouldBe((true, false, true, false));
        stale.Version.ShouldBe(second.Version);
        (await DeleteAsync(new() { IfVersion = first.Version })).ShouldBeFalse();
        (await DeleteAsync(new() { IfVersion = second.Version })).ShouldBeTrue();
        (await DeleteAsync(new())).ShouldBeFalse();

        async Task<bool> DeleteAsync(DeleteRequest request)
        {
            request.Key = Bytes("cas");
            return (await _cache.DeleteAsync(request, Options)).Deleted;
        }
    }

    [Fact]
    public async Task Get_with_a_load_lease_makes_other_callers_wait_for_the_lease_holder()
    {
        var request = new GetRequest { Key = Bytes("leased"), Lease = Seconds(50) };
        string released = (await _cache.GetAsync(request, Options)).LeaseToken;
        var release = new ReleaseLeaseRequest { Key = request.Key, LeaseToken = released };
        (await _cache.ReleaseLeaseAsync(release, Options)).Released.ShouldBeTrue();
        string token = (await _cache.GetAsync(request, Options)).LeaseToken;

        using AsyncUnaryCall<GetResponse> waiter = _cache.GetAsync(request, Options);

        (await _cache.SetAsync("leased", Bytes("old"), new() { LeaseToken = released })).Stored.ShouldBeFalse();
        (await _cache.SetAsync("leased", Bytes("new"), new() { LeaseToken = token })).Stored.ShouldBeTrue();
        ((await waiter).Entry.Value, (await waiter).LeaseToken).ShouldBe((Bytes("new"), ""));
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_Get_that_waits_for_a_lease_ends_at_its_deadline_and_frees_its_resources()
    {
        var request = new GetRequest { Key = Bytes("deadline"), Lease = Seconds(50) };
        await _cache.GetAsync(request, Options);
        CallOptions brief = Options.WithDeadline(TimeProvider.System.GetUtcNow().UtcDateTime.AddMilliseconds(200));

        RpcException error = await Should.ThrowAsync<RpcException>(_cache.GetAsync(request, brief).ResponseAsync);

        error.StatusCode.ShouldBe(StatusCode.DeadlineExceeded);
        await Wait.UntilAsync(() => server.CallCount == 0 && server.BodyBytes == 0);
    }

    [Fact]
    public async Task Get_and_Increment_on_a_hash_fail_with_a_wrong_type_error()
    {
        await server.App.Services.GetRequiredService<PinyonNode>().GetGroup("default").SetHashAsync("hash");

        await _cache.GetAsync(new() { Key = Bytes("hash") }, Options)
            .ShouldFailAsync(StatusCode.FailedPrecondition, "wrong_type");
        await _cache.IncrementAsync(new() { Key = Bytes("hash") }, Options)
            .ShouldFailAsync(StatusCode.FailedPrecondition, "wrong_type");
    }

    [Fact]
    public async Task Increment_adds_to_a_number_and_rejects_overflow_and_text()
    {
        var request = new IncrementRequest { Key = Bytes("counter"), Options = new() { Ttl = Seconds(600) } };

        (await _cache.IncrementAsync(request, Options)).Value.ShouldBe(1);
        request.By = 0;
        (await _cache.IncrementAsync(request, Options)).Value.ShouldBe(1);
        (await _cache.GetAsync("counter"))!.Ttl.ShouldNotBeNull();
        request.By = long.MaxValue;
        await _cache.IncrementAsync(request, Options).ShouldFailAsync(StatusCode.OutOfRange, "overflow");
        await _cache.SetAsync("counter", Bytes("text"));
        await _cache.IncrementAsync(request, Options).ShouldFailAsync(StatusCode.FailedPrecondition, "not_a_number");
    }

    [Fact]
    public async Task UpdateExpiration_sets_and_removes_the_time_to_live()
    {
        var request = new UpdateExpirationRequest { Key = Bytes("expiring"), Ttl = Seconds(600) };
        (await _cache.UpdateExpirationAsync(request, Options)).ShouldBe(new UpdateExpirationResponse());
        ulong first = (await _cache.SetAsync("expiring", Bytes("v"))).Version;

        UpdateExpirationResponse updated = await _cache.UpdateExpirationAsync(request, Options);

        (await _cache.GetAsync("expiring"))!.Ttl.Seconds.ShouldBeInRange(500, 600);
        request.RemoveTtl = true;
        request.IfVersion = first;
        (await _cache.UpdateExpirationAsync(request, Options)).Updated.ShouldBeFalse();
        request.IfVersion = updated.Version;
        (await _cache.UpdateExpirationAsync(request, Options)).Updated.ShouldBeTrue();
        (await _cache.GetAsync("expiring"))!.Ttl.ShouldBeNull();
    }

    [Theory]
    [InlineData(0, 1 << 10)]
    [InlineData(100_000, 1 << 10)]
    [InlineData(GrpcServer.MaxBodyBytes, 3 << 20)]
    public async Task Download_returns_an_uploaded_value_of_any_size(int length, int chunkBytes)
    {
        ByteString value = RandomBytes(length);
        var header = new UploadHeader { Key = Bytes("up"), Length = length, Options = new() { ContentType = "a/b" } };

        SetResponse set = await _cache.UploadAsync(header, value, chunkBytes);

        Entry entry = await _cache.DownloadAsync(new() { Key = header.Key });
        (entry.Length, entry.Version, entry.ContentType).ShouldBe((length, set.Version, "a/b"));
        entry.Value.Equals(value).ShouldBeTrue();
    }

    [Theory]
    [InlineData(70_000, 40_000, 70_000, 40_000)]
    [InlineData(190_000, 40_000, 190_000, 10_000)]
    [InlineData(-500, 0, 199_500, 500)]
    [InlineData(long.MinValue, 7, 0, 7)]
    [InlineData(200_000, 0, 200_000, 0)]
    public async Task Download_of_a_range_returns_only_the_bytes_in_the_range(
        long offset, long limit, int start, int count)
    {
        ByteString value = RandomBytes(200_000);
        await _cache.SetAsync("range", value);

        Entry entry = await _cache.DownloadAsync(new() { Key = Bytes("range"), Offset = offset, Limit = limit });

        entry.Length.ShouldBe(value.Length);
        entry.Value.Span.SequenceEqual(value.Span.Slice(start, count)).ShouldBeTrue();
    }

    [Fact]
    public async Task Download_fails_for_a_missing_key_or_an_offset_beyond_the_value()
    {
        await _cache.SetAsync("short", Bytes("v"));

        await _cache.DownloadAsync(new() { Key = Bytes("none") }).ShouldFailAsync(StatusCode.NotFound, "key_not_found");
        await _cache.DownloadAsync(new() { Key = Bytes("short"), Offset = long.MaxValue })
            .ShouldFailAsync(StatusCode.OutOfRange, "range_not_satisfiable");
    }

    [Fact]
    public async Task Get_returns_a_large_value_only_if_the_value_fits_one_gRPC_message()
    {
        ByteString largest = RandomBytes((4 << 20) - (1 << 10));
        await _cache.SetAsync("large", largest);
        (await _cache.GetAsync("large"))!.Value.Equals(largest).ShouldBeTrue();

        await _cache.UploadAsync(new() { Key = Bytes("large") }, RandomBytes(4 << 20));

        (await _cache.GetAsync("large").ShouldFailAsync(StatusCode.ResourceExhausted, "response_full"))
            .ShouldContain("Download");
        Entry metadata = (await _cache.GetAsync(new() { Key = Bytes("large"), MetadataOnly = true }, Options)).Entry;
        (metadata.Length, metadata.Value.Length).ShouldBe((4 << 20, 0));
    }

    [Fact]
    public async Task A_batch_call_returns_one_result_per_key_in_request_order()
    {
        ulong existing = (await _cache.SetAsync("b1", Bytes("old"))).Version;
        await _cache.SetAsync("b-large", RandomBytes(4_194_000));
        var set = new BatchSetRequest();
        set.Items.Add(new BatchSetRequest.Types.Item { Key = Bytes("b1"), Condition = new() { Absent = true } });
        set.Items.Add(new BatchSetRequest.Types.Item { Key = Bytes("b2"), Value = Bytes("two") });
        ByteString[] keys = [Bytes("b2"), Bytes("b-none"), Bytes("b-large"), Bytes("b1")];

        BatchSetResponse stored = await _cache.BatchSetAsync(set, Options);
        BatchGetResponse read = await _cache.BatchGetAsync(new() { Keys = { keys } }, Options);
        BatchDeleteResponse deleted = await _cache.BatchDeleteAsync(new() { Keys = { keys } }, Options);

        stored.Results.Select(result => result.Stored).ShouldBe([false, true]);
        stored.Results[0].Version.ShouldBe(existing);
        read.Results.Select(result => result.Entry?.Value.ToStringUtf8() ?? result.Error?.Code ?? "missing")
            .ShouldBe(["two", "missing", "response_full", "old"]);
        deleted.Results.Select(result => result.Deleted).ShouldBe([true, false, true, true]);
        (await _cache.BatchGetAsync(new(), Options)).Results.ShouldBeEmpty();
    }

    [Fact]
    public async Task Scans_list_only_the_entries_that_remain_after_invalidations()
    {
        foreach (string key in (string[])["a:1", "a:2", "b:1", "c:1"])
        {
            var options = new EntryOptions { Tags = { $"tag-{key}" }, Idle = Seconds(600) };
            await _cache.SetAsync(new() { Group = "other", Key = Bytes(key), Options = options }, Options);
        }

        (await ListAsync(new() { PageSize = 1 })).ShouldBe(["a:1", "a:2", "b:1", "c:1"]);
        (await ListAsync(new() { Prefix = "a" })).ShouldBe(["a:1", "a:2"]);
        (await ListAsync(new() { Match = "[bc]:?" })).ShouldBe(["b:1", "c:1"]);
        await _cache.InvalidateAsync(new() { Group = "other", Prefix = "a:" }, Options);
        await _cache.InvalidateAsync(new() { Group = "other", Tag = "tag-b:1" }, Options);
        ListEntriesResponse.Types.Item item =
            (await _cache.ListEntriesAsync(new() { Group = "other" }, Options)).Items.ShouldHaveSingleItem();
        (item.Key, item.Idle, item.Tags.Single()).ShouldBe((Bytes("c:1"), Seconds(600), "tag-c:1"));
        await _cache.ClearAsync(new() { Group = "other" }, Options);
        (await ListAsync(new())).ShouldBeEmpty();

        async Task<string[]> ListAsync(ListKeysRequest request)
        {
            request.Group = "other";
            List<ByteString> keys = [];
            do
            {
                ListKeysResponse page = await _cache.ListKeysAsync(request, Options);
                keys.AddRange(page.Keys);
                request.PageToken = page.NextPageToken;
            }
            while (request.PageToken.Length > 0);
            return [.. keys.Select(key => key.ToStringUtf8()).Order(StringComparer.Ordinal)];
        }
    }

    [Fact]
    public async Task Explain_describes_a_stored_entry_and_later_reports_its_deletion()
    {
        var request = new ExplainRequest { Key = Bytes("removed") };
        await _cache.SetAsync(
            new SetRequest { Key = request.Key, Value = Bytes("nut"), Options = new() { Tags = { "pine" } } }, Options);

        ExplainResponse present = await _cache.ExplainAsync(request, Options);
        await _cache.DeleteAsync(new DeleteRequest { Key = request.Key }, Options);
        ExplainResponse absent = await _cache.ExplainAsync(request, Options);

        (present.Type, present.Length, present.Tags.Single(), present.MissCause).ShouldBe(("string", 3L, "pine", ""));
        absent.MissCause.ShouldBe("deleted");
        absent.MissingFor.ShouldNotBeNull();
    }

    [Fact]
    public async Task Report_calls_describe_the_key_and_groups_and_member_of_a_single_node()
    {
        ulong version = (await _cache.SetAsync("explained", Bytes("v"))).Version;

        ExplainResponse key = await _cache.ExplainAsync(new() { Key = Bytes("explained") }, Options);
        ListGroupsResponse groups = await _cache.ListGroupsAsync(new(), Options);
        ClusterMember member = (await _cache.ListMembersAsync(new(), Options)).Members.ShouldHaveSingleItem();

        (key.Owner, key.Found, key.Version).ShouldBe(("host7", true, version));
        groups.Groups.Select(group => (group.Name, group.HasLoader))
            .ShouldBe([("default", false), ("files", true), ("other", false)]);
        groups.Groups[0].Statistics.Entries.ShouldBePositive();
        (member.Name, member.AssignedSlots, member.Report.Status).ShouldBe(("host7", 16_384, "ready"));
        (await _cache.ListGroupsAsync(new() { SkipStatistics = true }, Options)).Groups[0].Statistics.ShouldBeNull();
    }
}
