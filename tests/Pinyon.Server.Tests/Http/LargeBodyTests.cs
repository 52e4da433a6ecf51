using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Tests.Rest;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Http;

/// <summary>Tests the large bodies that pass between the socket and the store while Kestrel counts them.</summary>
public sealed class LargeBodyTests : IAsyncLifetime
{
    private const string Keys = $"{RestServer.Group}/keys";
    private const int Length = 1_000_000;

    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch.AddYears(57));
    private readonly RestServer _server;

    public LargeBodyTests() => _server = new RestServer { Time = _time, Groups = "default" };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private long HeldBytes =>
        _server.App.Services.GetRequiredService<PinyonNode>().GetGroup("default").Statistics.Store.HeldBytes;

    public ValueTask InitializeAsync() => _server.InitializeAsync();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public async Task Pipelined_uploads_and_downloads_stay_apart_wherever_the_packets_end(int seed)
    {
        var random = new Random(seed);
        List<byte> requests = [];
        List<(string Status, byte[] Body)> expected = [];
        for (int i = 0; i < 12; i++)
        {
            byte[] value = CreateValue(random.Next(), (1 << random.Next(14, 22)) + random.Next(-1, 2));
            int first = random.Next(value.Length);
            int last = random.Next(first, value.Length);
            requests.AddRange([.. Put($"p{seed}", value.Length), .. value]);
            requests.AddRange([.. Get($"p{seed}"), .. Get($"p{seed}", $"Range: bytes={first}-{last}\r\n")]);
            expected.AddRange([("204", []), ("200", value), ("206", value[first..(last + 1)])]);
        }

        await using NetworkStream connection = await _server.ConnectAsync("");
        Task sending = SendInPartsAsync(connection, [.. requests], random);

        foreach ((string status, byte[] body) in expected) await ShouldReceiveAsync(connection, status, body);
        await sending;
    }

    [Fact]
    public async Task A_client_that_reads_late_gets_its_own_value_although_the_key_was_replaced()
    {
        byte[] first = CreateValue(seed: 0, 5 * Length);
        await SetAsync("late", first);
        await using NetworkStream connection = await _server.ConnectAsync(Encoding.ASCII.GetString(Get("late")));
        await Wait.UntilAsync(() => connection.DataAvailable);

        for (int i = 1; i <= 3; i++) await SetAsync("late", CreateValue(seed: i, first.Length));

        await ShouldReceiveAsync(connection, "200", first);
    }

    [Fact]
    public async Task An_upload_that_pauses_leaves_the_store_and_is_still_stored()
    {
        byte[] value = CreateValue(seed: 1, Length);
        await using NetworkStream connection = await StartUploadAsync("paused", value);

        _time.Advance(RequestBodyReader.MaxTimeInStore);
        await Wait.UntilAsync(() => HeldBytes == 0);
        await connection.WriteAsync(value.AsMemory(Length / 2), Cancellation);

        await ShouldReceiveAsync(connection, "204", []);
        await connection.WriteAsync(Get("paused"), Cancellation);
        await ShouldReceiveAsync(connection, "200", value);
    }

    [Fact]
    public async Task An_upload_that_breaks_off_leaves_the_old_value_and_no_memory_behind()
    {
        byte[] old = CreateValue(seed: 1, Length);
        await SetAsync("broken", old);

        await (await StartUploadAsync("broken", CreateValue(seed: 2, Length))).DisposeAsync();

        await Wait.UntilAsync(() => HeldBytes == 0);
        (await _server.Client.SendAsync($"GET {Keys}/broken")).Body.AsSpan().SequenceEqual(old).ShouldBeTrue();
    }

    [Fact]
    public async Task An_announced_length_reserves_no_store_memory()
    {
        await using NetworkStream connection = await _server.ConnectAsync(
            $"PUT {Keys}/announced HTTP/1.1\r\nHost: localhost\r\nContent-Length: {Length}\r\n"
            + "Expect: 100-continue\r\n\r\n");

        (await RestServer.ReceiveAsync(connection)).ShouldStartWith("HTTP/1.1 100");

        HeldBytes.ShouldBe(0);
    }

    private static byte[] CreateValue(int seed, int length)
    {
        byte[] value = new byte[length];
        new Random(seed).NextBytes(value);
        return value;
    }

    private static byte[] Put(string key, int length) =>
        Encoding.ASCII.GetBytes($"PUT {Keys}/{key} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n\r\n");

    private static byte[] Get(string key, string headers = "") =>
        Encoding.ASCII.GetBytes($"GET {Keys}/{key} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n");

    private static async Task SendInPartsAsync(NetworkStream connection, byte[] bytes, Random random)
    {
        for (int offset = 0, count; offset < bytes.Length; offset += count)
        {
            count = Math.Min(random.Next(1, 2 << random.Next(21)), bytes.Length - offset);
            await connection.WriteAsync(bytes.AsMemory(offset, count), Cancellation);
        }
    }

    private static async Task ShouldReceiveAsync(NetworkStream connection, string status, byte[] body)
    {
        string head = "";
        byte[] next = new byte[1];
        while (!head.EndsWith("\r\n\r\n", StringComparison.Ordinal))
        {
            await connection.ReadExactlyAsync(next, Cancellation).AsTask().WaitAsync(RestClient.Timeout, Cancellation);
            head += (char)next[0];
        }

        head.ShouldStartWith($"HTTP/1.1 {status}");
        if (body.Length > 0) head.ShouldContain($"Content-Length: {body.Length}\r\n");
        byte[] received = new byte[body.Length];
        await connection.ReadExactlyAsync(received, Cancellation).AsTask().WaitAsync(RestClient.Timeout, Cancellation);
        received.AsSpan().SequenceEqual(body).ShouldBeTrue();
    }

    private async Task SetAsync(string key, byte[] value) =>
        (await _server.Client.SendBytesAsync($"PUT {Keys}/{key}", value)).ShouldHaveStatus(204);

    // Sends half of a value, and returns when the server has reserved its entry.
    private async Task<NetworkStream> StartUploadAsync(string key, byte[] value)
    {
        NetworkStream connection = await _server.ConnectAsync(Encoding.ASCII.GetString(Put(key, value.Length)));
        await connection.WriteAsync(value.AsMemory(0, value.Length / 2), Cancellation);
        await Wait.UntilAsync(() => HeldBytes >= value.Length);
        return connection;
    }
}
