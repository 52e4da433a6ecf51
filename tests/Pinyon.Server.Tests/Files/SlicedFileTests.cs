using System.Net.Sockets;
using System.Text.Json;
using Grpc.Core;
using Pinyon.Server.Files;
using Pinyon.Server.Tests.Grpc;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using Pinyon.V1;
using static Pinyon.Server.Tests.Files.FileServer;

namespace Pinyon.Server.Tests.Files;

/// <summary>Tests which reads get a file from a web origin, and which slices they load.</summary>
public sealed class SlicedFileTests : IAsyncLifetime
{
    private readonly VerifiedFile _file = new((5 * SliceLength) + 123);
    private FileOrigin _origin = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _origin = await FileOrigin.StartAsync();
        _origin.Files["f"] = _file;
    }

    public ValueTask DisposeAsync() => _origin.DisposeAsync();

    [Fact]
    public async Task A_value_above_the_default_limit_is_served_without_any_setting()
    {
        VerifiedFile large = _origin.Files["f"] = new((16 << 20) + 1);
        await using FileServer server = await StartAsync(options: "");

        await server.ShouldServeAsync(large);

        _origin.SliceStarts.Order().ShouldBe(Starts(0, 65));
    }

    [Fact]
    public async Task Concurrent_and_later_readers_load_each_slice_once()
    {
        await using FileServer server = await StartAsync();

        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => server.ShouldServeAsync(_file)));
        RestReply warm = await server.Rest.SendAsync($"GET {Key}");

        warm.Body.ShouldBe(_file.ReadAll());
        (warm.Headers["Content-Type"], warm.Headers["Pinyon-Type"]).ShouldBe(("application/x-test", "file"));
        _origin.SliceStarts.Order().ShouldBe(Starts(0, 6));
        _origin.Requests.Count.ShouldBe(8);
    }

    [Fact]
    public async Task The_first_bytes_arrive_before_any_slice()
    {
        var slices = new TaskCompletionSource();
        _origin.BeforeBody = context => context.Request.Headers.Range is [] or ["bytes=0-16383"]
            ? Task.CompletedTask
            : slices.Task;
        await using FileServer server = await StartAsync();

        await using Stream body = await server.OpenAsync();
        (await _file.VerifyAsync(body, maxBytes: 16 << 10)).ShouldBe(16 << 10);
        slices.SetResult();

        (await _file.VerifyAsync(body, start: 16 << 10)).ShouldBe(_file.Length);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Ranges_around_the_borders_of_slices_get_their_bytes_and_load_only_their_slices(int seed)
    {
        var random = new Random(seed);
        await using FileServer server = await StartAsync();
        for (int round = 0; round < 40; round++)
        {
            var file = new VerifiedFile((random.Next(1, 5) * SliceLength) + random.Next(-2, 3), (ushort)round);
            _origin.Files[$"{round}"] = file;
            long[] borders = [0, 16 << 10, file.Length, .. Starts(1, 4)];
            long[] ends = [.. random.GetItems(borders, 2).Select(at => Math.Max(at + random.Next(-2, 2), 0)).Order()];
            (string range, long start, long end) = random.Next(3) switch
            {
                0 => ($"{ends[0]}-{ends[1]}", ends[0], Math.Min(ends[1] + 1, file.Length)),
                1 => ($"{ends[0]}-", ends[0], file.Length),
                _ => ($"-{ends[0]}", Math.Max(file.Length - ends[0], 0), file.Length),
            };
            _origin.Requests.Clear();

            RestReply cold = await server.Rest.SendAsync($"GET {Group}/keys/{round}", null, $"Range: bytes={range}");
            RestReply warm = await server.Rest.SendAsync($"GET {Group}/keys/{round}", null, $"Range: bytes={range}");

            foreach (RestReply reply in (RestReply[])[cold, warm])
            {
                reply.Status.ShouldBe(start < end ? 206 : 416, $"{range} of {file}");
                if (start >= end) continue;
                reply.Headers["Content-Range"].ShouldBe($"bytes {start}-{end - 1}/{file.Length}");
                reply.Body.AsSpan().SequenceEqual(file.Read(start, (int)(end - start))).ShouldBeTrue(range);
            }

            long[] needed = start >= end || end <= 16 << 10
                ? []
                : [.. Starts(0, 5).Where(slice => slice < end && slice + SliceLength > start)];
            _origin.SliceStarts.Order().ToArray().ShouldBe(needed, customMessage: $"{range} of {file}");
        }
    }

    [Fact]
    public async Task Positions_beyond_4_GB_work_in_ranges_and_resumed_downloads()
    {
        VerifiedFile huge = _origin.Files["f"] = new((5L << 30) + 7);
        await using FileServer server = await StartAsync(options: "");

        RestReply head = await server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=0-0");
        long start = huge.Length - SliceLength;
        RestReply rest =
            await server.Rest.SendAsync($"GET {Key}", null, $"Range: bytes={start}-", $"If-Range: {head.ETag}");
        Entry part = await server.Grpc.DownloadAsync(Download(offset: -(9L << 29), limit: 100));
        RestReply explanation = await server.Rest.SendAsync($"GET {Group}/explain/f");

        head.Headers["Content-Range"].ShouldBe($"bytes 0-0/{huge.Length}");
        rest.ShouldHaveStatus(206).Body.ShouldBe(huge.Read(start, SliceLength));
        part.Length.ShouldBe(huge.Length);
        part.Value.ToByteArray().ShouldBe(huge.Read((1L << 29) + 7, 100));
        explanation.Json.GetProperty("type").GetString().ShouldBe("file");
        explanation.Json.GetProperty("length").GetInt64().ShouldBe(huge.Length);
        _origin.SliceStarts.Length.ShouldBe(3);
    }

    [Fact]
    public async Task A_response_without_a_body_loads_no_slice()
    {
        await using FileServer server = await StartAsync();

        RestReply head = await server.Rest.SendAsync($"HEAD {Key}");
        RestReply unchanged = await server.Rest.SendAsync($"GET {Key}", null, $"If-None-Match: {head.ETag}");
        RestReply unloaded = await server.Rest.SendAsync($"GET {Key}?load=false");

        (head.Status, unchanged.Status, unloaded.Status).ShouldBe((200, 304, 404));
        _origin.SliceStarts.ShouldBeEmpty();
        (await server.Rest.SendAsync($"HEAD {Key}?load=false")).ETag.ShouldBe(head.ETag);
    }

    [Fact]
    public async Task A_reader_that_has_left_starts_no_more_slices()
    {
        _origin.Files["f"] = new(1L << 30);
        var slices = new TaskCompletionSource();
        _origin.BeforeBody = _ => _origin.SliceStarts is [] ? Task.CompletedTask : slices.Task;
        await using FileServer server = await StartAsync();
        Stream body = await server.OpenAsync();
        await Wait.UntilAsync(() => _origin.SliceStarts.Length == 5);
        await _origin.Files["f"].VerifyAsync(body, maxBytes: 16 << 10);

        await body.DisposeAsync();
        (await server.Rest.SendAsync($"HEAD {Key}")).ShouldHaveStatus(200);
        slices.SetResult();

        await Wait.UntilAsync(() =>
            server.StoredSlices >= 5 && !server.Node.LocalGroups.Find("g (slices)")!.Loader!.HasCallers);
        _origin.SliceStarts.Length.ShouldBe(5);
    }

    [Fact]
    public async Task A_download_through_gRPC_has_the_whole_file()
    {
        await using FileServer server = await StartAsync();

        Entry entry = await server.Grpc.DownloadAsync(Download());

        entry.Value.ToByteArray().ShouldBe(_file.ReadAll());
        (entry.Length, entry.ContentType).ShouldBe((_file.Length, "application/x-test"));
    }

    [Fact]
    public async Task No_other_read_gets_the_description_or_a_slice()
    {
        int port = Ports.Next();
        await using FileServer server = await StartAsync(";slice-threshold=64KB;redis-database=1", "--resp", $"{port}");
        CacheGroup group = server.Node.GetGroup("g");

        // The first round loads the description, and the second finds it.
        for (int round = 0; round < 2; round++)
        {
            (await Should.ThrowAsync<CacheException>(() => group.GetAsync("f", Cancellation).AsTask()))
                .Message.ShouldContain("Download");
            await server.ShouldServeAsync(_file);
        }

        await Should.ThrowAsync<CacheException>(() => group.OpenReadAsync("f", default, Cancellation).AsTask());
        (await group.GetManyAsync(["f"], Cancellation))[0].Error!.Failure.ShouldBe(CacheFailure.WrongType);
        (await Should.ThrowAsync<RpcException>(() => server.Grpc.GetAsync("f", "g"))).Message.ShouldContain("Download");
        (await server.Rest.SendAsync($"GET {Key}?lease=1s")).ShouldBeProblem(409, "wrong_type");
        (await server.Rest.SendAsync($"GET {Key}?collections=true")).ShouldHaveStatus(404);
        (await server.Rest.SendAsync($"PUT {Key}?type=file", "forged")).ShouldHaveStatus(400);
        (await server.Rest.SendAsync($"GET {Group}/entries?collections=true")).Text.ShouldContain("\"entries\":[]");
        (await server.Rest.SendAsync($"GET {Group}/keys")).Json.GetProperty("keys").GetArrayLength().ShouldBe(1);
        (await server.Rest.SendAsync($"GET {Group}%20(slices)/keys")).ShouldBeProblem(404, "group_not_found");
        (await server.Rest.SendAsync("GET /v1/members")).Text.ShouldNotContain("(slices)");

        using var redis = new TcpClient();
        await redis.ConnectAsync("127.0.0.1", port, Cancellation);
        await redis.Client.SendAsync(
            "SELECT 1\r\nGET f\r\nGETRANGE f 0 9\r\nMGET f\r\nTYPE f\r\nRENAME f renamed\r\nQUIT\r\n"u8.ToArray());
        using var replies = new StreamReader(redis.GetStream());
        (await replies.ReadToEndAsync(Cancellation)).Split("\r\n").Select(line => line.Split(' ')[0])
            .ShouldBe(["+OK", "-WRONGTYPE", "-WRONGTYPE", "*1", "$-1", "+file", "-WRONGTYPE", "+OK", ""]);
    }

    [Fact]
    public async Task The_memory_of_the_slices_is_reported_as_their_groups()
    {
        await using FileServer server = await StartAsync();

        await server.ShouldServeAsync(_file);

        JsonElement statistics = (await server.Rest.SendAsync($"GET {Group}")).Json.GetProperty("statistics");
        statistics.GetProperty("entries").GetInt64().ShouldBe(1);
        statistics.GetProperty("usedBytes").GetInt64().ShouldBeGreaterThan(_file.Length);
    }

    [Fact]
    public async Task A_file_larger_than_the_memory_leaves_the_small_values_cached()
    {
        VerifiedFile large = _origin.Files["f"] = new(60 << 20);
        await using FileServer server = await StartAsync(";eviction=lru");
        CacheGroup group = server.Node.GetGroup("g");
        for (int i = 0; i < 1_000; i++) await group.SetAsync($"{i}", new CacheValue(new byte[4_000]), Cancellation);

        await server.ShouldServeAsync(large);

        (group.Statistics.Entries, group.Statistics.Evictions).ShouldBe((1_001, 0));
        _origin.SliceStarts.Length.ShouldBe(240);
        server.StoredSlices.ShouldBeInRange(30, 96);
    }

    [Theory]
    [InlineData("Cache-Control", "no-store")]
    [InlineData("Cache-Control", "private")]
    [InlineData("Cache-Tag", null)]
    public async Task A_file_that_may_not_be_cached_is_streamed_and_can_be_resumed(string header, string? value)
    {
        string tooManyTags = string.Join(',', Enumerable.Range(0, 2_000));
        _origin.BeforeBody = async context => context.Response.Headers[header] = value ?? tooManyTags;
        await using FileServer server = await StartAsync();

        RestReply whole = await server.Rest.SendAsync($"GET {Key}");
        RestReply rest =
            await server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=70000-", $"If-Range: {whole.ETag}");

        whole.Body.ShouldBe(_file.ReadAll());
        whole.Headers["Cache-Status"].ShouldContain("stored=?0");
        rest.ShouldHaveStatus(206).Body.ShouldBe(_file.ReadAll()[70_000..]);
        (server.StoredSlices, server.Node.GetGroup("g").Statistics.Entries).ShouldBe((0, 0));
    }

    [Fact]
    public async Task Readers_of_uncached_files_leave_connections_for_other_keys()
    {
        _origin.Files["f"] = new(1L << 30);
        _origin.Files["small"] = new(100);
        _origin.BeforeBody = async context => context.Response.Headers.CacheControl = "no-store";
        await using FileServer server = await StartAsync(";max-concurrent-loads=4");
        Stream first = await server.OpenAsync();
        await using Stream second = await server.OpenAsync();

        (await server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=-1")).ShouldBeProblem(503, "busy");
        (await server.Rest.SendAsync($"GET {Group}/keys/small")).ShouldHaveStatus(200);

        await first.DisposeAsync();
        await Wait.UntilAsync(async () =>
            (await server.Rest.SendAsync($"GET {Key}", null, "Range: bytes=-1")).Status == 206);
    }

    [Theory]
    [InlineData(null, null, "ignores Range")]
    [InlineData("ETag", "W/\"1\"", "no strong ETag")]
    [InlineData("ETag", "", "no strong ETag")]
    [InlineData("Content-Range", "bytes 1-16384/99999999", "wrong Content-Range")]
    [InlineData("Content-Range", "bytes 0-16383/*", "wrong Content-Range")]
    [InlineData("Content-Encoding", "gzip", "compressed")]
    public async Task The_error_says_why_a_value_cannot_be_sliced(string? header, string? value, string reason)
    {
        _origin.Files["large"] = new(17 << 20);
        _origin.IgnoresRanges = header is null;
        _origin.BeforeBody = async context =>
        {
            if (context.Response.StatusCode == 206) context.Response.Headers[header!] = value;
        };
        await using FileServer server = await StartAsync();

        RestReply large = await server.Rest.SendAsync($"GET {Group}/keys/large");
        RestReply fitting = await server.Rest.SendAsync($"GET {Key}");

        large.ShouldBeProblem(502, "load_failed").ShouldContain(reason);
        fitting.Body.ShouldBe(_file.ReadAll());
        server.StoredSlices.ShouldBe(0);
    }

    [Theory]
    [InlineData(";max-value-size=1MB")]
    [InlineData(";max-value-size=1MB;slice-threshold=64KB")]
    public async Task An_explicit_limit_still_refuses(string options)
    {
        await using FileServer server = await StartAsync(options);

        (await server.Rest.SendAsync($"GET {Key}")).ShouldBeProblem(502, "load_failed").ShouldContain("max-value-size");
    }

    [Fact]
    public async Task A_value_below_the_threshold_takes_one_plain_request()
    {
        await using FileServer server = await StartAsync(options: "");

        (await server.Rest.SendAsync($"GET {Key}")).Headers.ShouldNotContainKey("Pinyon-Type");

        _origin.Requests.ShouldBe([null]);
    }

    [Fact]
    public void The_name_of_a_slice_keeps_any_key_and_range()
    {
        var random = new Random(1);
        for (int i = 0; i < 1_000; i++)
        {
            byte[] key = random.GetItems<byte>([0, (byte)' ', (byte)'1', 0xC3, 0xFF], random.Next(1, 9));
            var range = new FileRange(new CacheKey(key), new((ulong)random.NextInt64() << i, 7), i, random.NextInt64());

            FileRange.FromSliceName(range.ToSliceName((ulong)random.NextInt64())).ShouldBe(range);
        }
    }

    private static IEnumerable<long> Starts(int first, int count) =>
        Enumerable.Range(first, count).Select(index => (long)index * SliceLength);

    private static DownloadRequest Download(long offset = 0, long limit = 0) =>
        new() { Group = "g", Key = GrpcCalls.Bytes("f"), Offset = offset, Limit = limit };

    private Task<FileServer> StartAsync(string options = ";slice-threshold=64KB", params string[] flags) =>
        FileServer.StartAsync($"{_origin.Address}/{{key}}{options}", flags);
}
