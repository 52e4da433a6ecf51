using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Procedures;
using Pinyon.Resp.Connections;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests that no key expires in the middle of a command, transaction or script.</summary>
public sealed class ProcedureTimeTests
{
    /// <summary>The node's clock, which can advance whenever it is read.</summary>
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void A_key_whose_TTL_ends_during_an_EXEC_expires_only_afterwards() => Run(async (_, client) =>
    {
        _time.AutoAdvanceAmount = TimeSpan.FromMilliseconds(1);
        await client.PipelineAsync(["MULTI", "SET k 0 PX 1", .. Enumerable.Repeat("INCR k", 50), "PTTL k"]);

        (await client.RequestAsync("EXEC")).Raw.ShouldEndWith(":50\r\n:1\r\n");
        (await client.CallAsync("EXISTS", "k")).ShouldBe(":0");
    });

    // Each reading of the clock advances it, so the key expires at a different step of the command in each round.
    [Theory]
    [InlineData("SET k 1", "INCR k")]
    [InlineData("SET k 1", "APPEND k 1")]
    [InlineData("RPUSH k a", "RPUSH k b")]
    [InlineData("SET k 1", "EVAL return(redis.call('exists',KEYS[1])+redis.call('incr',KEYS[1])*0+1) 1 k")]
    [InlineData("SET k 1", null)]
    public void An_update_sees_an_expiring_key_either_throughout_or_not_at_all(
        string create, string? update) => Run(async (node, client) =>
    {
        CacheGroup group = node.GetGroup("default");
        for (int timeToLive = 1; timeToLive < 20; timeToLive++)
        {
            await client.PipelineAsync("DEL k", create, $"PEXPIRE k {timeToLive}");

            _time.AutoAdvanceAmount = TimeSpan.FromMilliseconds(1);
            string reply = update is null
                ? $":{await group.IncrementAsync("k", cancellationToken: TestContext.Current.CancellationToken)}"
                : (await client.PipelineAsync(update))[0];
            _time.AutoAdvanceAmount = TimeSpan.Zero;

            bool isNewKey = await client.CallAsync("PTTL", "k") is ":-1";
            reply.ShouldBe(isNewKey ? ":1" : ":2");
        }
    });

    [Fact]
    public void A_transaction_still_sees_a_key_that_has_expired_for_other_threads() => Run(async (node, client) =>
    {
        await client.CallAsync("SET", "k", 1, "PX", 5);
        LocalGroup group = node.GetLocalGroup("default");
        long lengthForOthers = -1;
        var other = new Thread(() =>
        {
            // A whole tick would sweep the near cache under some key lock, which the transaction may hold.
            group.AtomicExecutor.Runner.Store.RemoveExpired(node.Context.EntryTime.Now, 1000);
            lengthForOthers = group.AtomicExecutor.Runner.Entries.Reader.GetLength(new CacheKey("k"));
        });

        using ProcedureContext transaction = node.GetGroup("default").Api.CreateProcedureContext(ProcedureKind.Update);
        transaction.Declare("k"u8);
        transaction.TryBegin().ShouldBeTrue();
        _time.Advance(TimeSpan.FromSeconds(1));
        other.Start();
        other.Join();

        lengthForOthers.ShouldBe(0);
        transaction.TryPeek("k"u8, out _).ShouldBeTrue();
    });

    private void Run(Func<PinyonNode, TestClient, Task> test)
    {
        using var node =
            new PinyonNode(new PinyonNodeOptions { Name = "node1", MemoryBytes = 16 << 20, TimeProvider = _time });
        var connectionTime = new ManualTimeProvider();
        VirtualTimeContext.Run(connectionTime, TimeSpan.FromHours(1), async () =>
        {
            await using RespServer server =
                RespServerFactory.Create(node, new RespOptions(), connectionTime, NullLogger.Instance);
            using var client = new TestClient(server, connectionTime);
            await test(node, client);
        });
    }
}
