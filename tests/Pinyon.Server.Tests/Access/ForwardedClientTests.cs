using System.Net;
using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using Pinyon.V1;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests requests whose headers say that a proxy has forwarded them from a public address.</summary>
public sealed class ForwardedClientTests : IDisposable
{
    private const string Switch = "--ignore-forwarded";
    private const string Value = "GET /v1/groups/scores/keys/Tom";

    private static readonly string[] Headers = ["X-Forwarded-For: 203.0.113.2", "Forwarded: for=\"[2001:db8::2]:80\""];

    private readonly TokenAuthenticator _access =
        new(file: null, [], NullLogger.Instance, TimeProvider.System) { RefusesPublicClients = true };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _access.Dispose();

    [Fact]
    public void A_request_is_refused_exactly_if_some_forwarded_client_is_public_however_it_is_written()
    {
        for (int seed = 0; seed < Tier.Size(3_000, 100_000); seed++)
        {
            var random = new Random(seed);
            DefaultHttpContext request = CreateRequest("10.0.0.1");
            bool hasPublic = false;
            for (int line = random.Next(4); line > 0; line--)
            {
                bool isStandard = random.Next(2) == 0;
                bool[] arePublic = [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => random.Next(6) == 0)];
                hasPublic |= arePublic.Contains(true);

                // A proxy appends to whatever its client has sent.
                string forged = Pick(random, "", "", "\",", "for=\",", "[,", "\\,", ",,", ";=,", "for=,", ":,");
                IEnumerable<string> clients = arePublic.Select(isPublic => WriteClient(random, isPublic, isStandard));
                string text = forged + string.Join(Pick(random, ",", ", ", " ,\t"), clients);
                request.Request.Headers.Append(isStandard ? "forwarded" : "x-forwarded-for", text);
            }

            string headers = string.Join('\n', request.Request.Headers);
            _access.Authenticate(request, "HTTP").IsAuthenticated.ShouldBe(!hasPublic, $"seed {seed}: {headers}");
        }
    }

    [Fact]
    public void A_private_forwarded_address_does_not_admit_a_public_connection()
    {
        DefaultHttpContext request = CreateRequest("203.0.113.2");
        request.Request.Headers["X-Forwarded-For"] = "10.0.0.1";
        request.Request.Headers["Forwarded"] = "for=127.0.0.1";

        _access.Authenticate(request, "HTTP").IsAuthenticated.ShouldBeFalse();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Every_front_end_refuses_a_forwarded_public_client_but_answers_its_health_probes()
    {
        (int grpcPort, int apiPort) = (Ports.Next(), Ports.Next());
        await using var node = ServerNode.WithFreePorts("a");
        await node.StartAsync("--memory", "32MB", "--demo", "--grpc", $"{grpcPort}", "--api-port", $"{apiPort}");
        using var http = new RestClient(node.Http);
        using var api = new RestClient(new Uri($"http://127.0.0.1:{apiPort}"));
        using var channel = GrpcChannel.ForAddress($"http://127.0.0.1:{grpcPort}");
        string[] requests = [Value, "GET /pine", "GET /cache/scores/Tom", "GET /metrics", "GET /ui/api/state"];

        foreach (string header in Headers)
        {
            string[] parts = header.Split(": ");
            string expected = $"{parts[0]} .*{Switch}";
            foreach (string request in requests)
            {
                (await http.SendAsync(request, null, header)).ShouldHaveStatus(403).Text.ShouldMatch(expected);
            }

            (await api.SendAsync("GET /api?key=Tom", null, header)).ShouldHaveStatus(403).Text.ShouldMatch(expected);
            var options = new CallOptions([new(parts[0], parts[1])], cancellationToken: Cancellation);
            RpcException refusal = await Should.ThrowAsync<RpcException>(
                new Cache.CacheClient(channel).ListGroupsAsync(new(), options).ResponseAsync);
            refusal.StatusCode.ShouldBe(StatusCode.PermissionDenied);
            refusal.Status.Detail.ShouldMatch(expected);

            (await http.SendAsync("GET /healthz/ready", null, header)).ShouldHaveStatus(200);
            await new Health.HealthClient(channel).CheckAsync(new(), options);
        }

        // The proxy's connection goes on to serve other clients.
        (await http.SendAsync(Value, null, "X-Forwarded-For: 10.1.2.3")).Text.ShouldBe("630");
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData(Switch)]
    [InlineData("--allow-public")]
    public async Task A_setting_serves_forwarded_public_clients(string flag)
    {
        await using var node = ServerNode.WithFreePorts("a");
        await node.StartAsync("--memory", "32MB", "--demo", flag);
        using var http = new RestClient(node.Http);

        (await http.SendAsync(Value, null, Headers)).Text.ShouldBe("630");
    }

    [Fact]
    public void Ignoring_the_headers_still_refuses_public_connections() =>
        new TestMachine().OptionsOf(Switch).HttpSecurity.RefusesPublicClients.ShouldBeTrue();

    private static DefaultHttpContext CreateRequest(string from)
    {
        var request = new DefaultHttpContext();
        request.Connection.RemoteIpAddress = IPAddress.Parse(from);
        request.Connection.LocalIpAddress = IPAddress.Parse("10.0.0.2");
        return request;
    }

    private static string Pick(Random random, params string[] choices) => choices[random.Next(choices.Length)];

    private static string WriteClient(Random random, bool isPublic, bool isStandard)
    {
        int n = random.Next(256);
        string v4 = isPublic
            ? Pick(random, $"203.0.113.{n}", $"198.51.100.{n}", $"192.0.2.{n}")
            : Pick(random, $"10.{n}.0.1", $"172.31.{n}.1", $"192.168.0.{n}", $"127.0.0.{n}", $"100.64.0.{n}");
        string v6 = isPublic
            ? Pick(random, $"2001:db8::{n:x}", $"2001:DB8:0:0:0:0:0:{n:X}", $"::ffff:{v4}")
            : Pick(random, "::1", $"fd00::{n:x}", $"fe80::{n:x}", $"::ffff:{v4}");
        string port = Pick(random, "", $":{random.Next(65_536)}", ":_hidden");
        string client = Pick(random, v4 + port, v6, $"[{v6}]{port}", $"::ffff:{v4}{port}");
        if (!isPublic) client = Pick(random, client, client, $"unknown{port}", $"_proxy{n}", $"{n}", "0.0.0.0", "");
        client = Pick(random, client, $"\"{client}\"");
        if (!isStandard) return client;

        // Only the parameter "for" names a client.
        string before = Pick(random, "", "proto=https;", "by=198.51.100.1; ");
        return $"{before}{Pick(random, "for", "For", "FOR")}={client}{Pick(random, "", ";host=\"198.51.100.1:80\"")}";
    }
}
