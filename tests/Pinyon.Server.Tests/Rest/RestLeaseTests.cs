using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests load leases through the REST API.</summary>
public sealed class RestLeaseTests(RestServer server) : IClassFixture<RestServer>
{
    private readonly RestClient _client = server.Client;
    private readonly string _name = Guid.NewGuid().ToString("N");

    private string Key => $"{RestServer.Group}/keys/{_name}";

    [Fact]
    public async Task One_caller_gets_the_load_lease_and_the_others_wait_for_its_value()
    {
        Task<RestReply>[] callers = [.. Enumerable.Range(0, 8).Select(_ => _client.SendAsync($"GET {Key}?lease=60s"))];

        string lease = LeaseHeader(await await Task.WhenAny(callers));
        (await _client.SendAsync($"PUT {Key}", "loaded", lease)).ShouldHaveStatus(204);

        (await Task.WhenAll(callers)).Count(reply => reply.Text == "loaded").ShouldBe(7);
        (await _client.SendAsync($"GET {Key}?lease=1s", null, "Range: bytes=2-3")).Text.ShouldBe("ad");
        (await _client.SendAsync($"PUT {Key}", "again", lease)).ShouldBeProblem(409, "lease_refused");
    }

    [Fact]
    public async Task A_PUT_with_a_lease_is_refused_after_a_newer_write()
    {
        string lease = LeaseHeader(await _client.SendAsync($"GET {Key}?lease=60s"));
        await _client.SendAsync($"PUT {Key}", "newer");

        (await _client.SendAsync($"PUT {Key}", "older", lease)).ShouldBeProblem(409, "lease_refused");

        (await _client.SendAsync($"GET {Key}")).Text.ShouldBe("newer");
    }

    [Fact]
    public async Task An_expired_or_released_lease_passes_to_the_next_caller()
    {
        string vanished = LeaseHeader(await _client.SendAsync($"GET {Key}?lease=100ms"));
        string second = LeaseHeader(await _client.SendAsync($"GET {Key}?lease=60s"));
        Task<RestReply> third = _client.SendAsync($"GET {Key}?lease=60s");

        string release = $"DELETE {RestServer.Group}/leases/{_name}";
        (await _client.SendAsync(release, null, vanished)).ShouldBeProblem(409, "lease_refused");
        (await _client.SendAsync(release, null, second)).ShouldHaveStatus(204);

        (await _client.SendAsync($"PUT {Key}", "loaded", LeaseHeader(await third))).ShouldHaveStatus(204);
    }

    [Fact]
    public async Task A_waiter_that_closes_its_connection_is_not_granted_the_lease()
    {
        LeaseHeader(await _client.SendAsync($"GET {Key}?lease=60s"));
        await using NetworkStream waiter =
            await server.ConnectAsync($"GET {Key}?lease=60s HTTP/1.1\r\nHost: localhost\r\n\r\n");

        waiter.Socket.Shutdown(SocketShutdown.Send);

        (await RestServer.ReceiveAsync(waiter)).ShouldNotContain("Pinyon-Lease");
    }

    [Fact]
    public async Task A_waiter_gets_a_retryable_503_when_the_server_stops()
    {
        await using var stopping = new RestServer();
        await stopping.InitializeAsync();
        LeaseHeader(await stopping.Client.SendAsync($"GET {Key}?lease=60s"));

        // The response to the first of two pipelined requests shows that the server has received the second.
        string request = $"GET {Key} HTTP/1.1\r\nHost: localhost\r\n\r\n";
        await using NetworkStream waiter =
            await stopping.ConnectAsync(request + request.Replace(" HTTP", "?lease=60s HTTP"));
        (await RestServer.ReceiveAsync(waiter)).ShouldStartWith("HTTP/1.1 404");
        await stopping.App.Services.GetRequiredService<ShutdownSignal>().StoppingAsync(CancellationToken.None);

        string response = await RestServer.ReceiveAsync(waiter);
        response.ShouldStartWith("HTTP/1.1 503");
        response.ShouldContain("Retry-After: 1");
        response.ShouldContain("\"code\":\"shutting_down\",\"retryable\":true");
    }

    [Fact]
    public async Task Waiters_cannot_use_up_the_connections_that_the_lease_holder_needs()
    {
        const int MaxConnections = 8;
        await using var small = new RestServer { Flags = ["--max-connections", $"{MaxConnections}"] };
        await small.InitializeAsync();
        string get = $"GET {Key}?lease=60s";
        string lease = LeaseHeader(await small.Client.SendAsync(get));

        Task<RestReply>[] callers =
            [.. Enumerable.Range(0, (MaxConnections / 2) + 1).Select(_ => small.Client.SendAsync(get))];

        (await await Task.WhenAny(callers)).Text.ShouldContain("\"code\":\"busy\"");
        (await small.Client.SendAsync($"PUT {Key}", "loaded", lease)).ShouldHaveStatus(204);
        (await Task.WhenAll(callers)).Count(reply => reply.Text == "loaded").ShouldBe(MaxConnections / 2);
    }

    private static string LeaseHeader(RestReply reply)
    {
        reply.ShouldBeProblem(404, "key_not_found");
        return $"Pinyon-Lease: {reply.Headers["Pinyon-Lease"]}";
    }
}
