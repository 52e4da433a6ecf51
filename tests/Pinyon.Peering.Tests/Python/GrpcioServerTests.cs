using System.Globalization;
using Grpc.Net.Client;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Tests.Bulk;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests.Python;

/// <summary>Tests Pinyon's bulk client against a server that is written in Python.</summary>
[Trait("Tier", "integration")]
public sealed class GrpcioServerTests : IAsyncLifetime
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private PythonProcess _server = null!;
    private GrpcChannel _channel = null!;
    private BulkClient _client = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = PythonProcess.Start(
            "bulk_server.py", PythonProcess.InOutput("Protos"), Convert.ToHexString(MisbehavingServers.Reply));
        int port = int.Parse(await _server.ReadLineAsync(Token), CultureInfo.InvariantCulture);

        // Use a plain channel, because the Python server does not know the hello that precedes HTTP/2.
        _channel = GrpcChannel.ForAddress($"http://127.0.0.1:{port}");
        _client = new BulkClient(
            new Member("node2", $"127.0.0.1:{port}"),
            new PeeringOptions(),
            MessageBudgets.Unbounded,
            _channel.CreateCallInvoker());
    }

    public ValueTask DisposeAsync()
    {
        _client?.Dispose();
        _channel?.Dispose();
        _server?.Dispose();
        return default;
    }

    [Theory]
    [InlineData(1)]
    [InlineData(65_500)]
    [InlineData(3_000_000)]
    public async Task Send_RequestOfAnySize_IsAnswered(int length)
    {
        PeerReply reply = await _client.CallAsync(PeerRequests.Set("k"u8, new byte[length]), LongTimeout, Token);

        reply.Results.Single().Status.ShouldBe(PeerStatus.NotFound);
    }

    [Fact]
    public async Task Send_Refused_IsInvalidMessageWithTheServersText()
    {
        PeerException fault = await FailAsync("refuse"u8.ToArray(), LongTimeout);

        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        fault.Message.ShouldContain("kein Schlüssel, 100%");
    }

    [Fact]
    public async Task Send_NoReplyInTime_IsTimedOut() =>
        (await FailAsync("wait"u8.ToArray(), TimeSpan.FromSeconds(0.3))).Failure.ShouldBe(PeerFailure.TimedOut);

    [Fact]
    public async Task Send_ServerIsKilled_IsUnreachableAndOnlyTheNextWasNeverSent()
    {
        Task<PeerException> failing = FailAsync("wait"u8.ToArray(), LongTimeout);
        (await _server.ReadLineAsync(Token)).ShouldBe("waiting");

        _server.Kill();

        PeerException fault = await failing;
        PeerException next = await FailAsync([], LongTimeout);
        (fault.Failure, fault.WasNeverSent).ShouldBe((PeerFailure.Unreachable, false));
        (next.Failure, next.WasNeverSent).ShouldBe((PeerFailure.Unreachable, true));
    }

    private async Task<PeerException> FailAsync(byte[] value, TimeSpan timeout) =>
        await Should.ThrowAsync<PeerException>(
        async () => await _client.CallAsync(PeerRequests.Set("k"u8, value), timeout, Token));
}
