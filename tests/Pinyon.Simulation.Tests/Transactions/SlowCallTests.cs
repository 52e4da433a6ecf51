using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Transactions;
using static Pinyon.Simulation.Tests.Transactions.AccountProcedure;

namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>Tests distributed transactions of which one call runs on a worker for seconds.</summary>
public sealed class SlowCallTests
{
    /// <summary>Longer than the lease of a transaction's locks, but within the deadline of a call.</summary>
    private static readonly TimeSpan SlowCall = TimeSpan.FromSeconds(2.4);

    [Fact]
    public void A_transaction_with_one_slow_call_commits_without_a_restart() => Run(SlowCall, async test =>
    {
        await test.TransactAsync(Append(test.First, -1), Append(test.Second, 1).Slowly());

        test.Attempts.ShouldBe(1);
        (await test.ReadAsync(test.First)).ShouldBe([-1]);
        (await test.ReadAsync(test.Second)).ShouldBe([1]);
    });

    [Fact]
    public void A_call_that_exceeds_its_deadline_fails_the_transaction_without_a_restart() =>
        Run(2 * SlowCall, async test =>
        {
            Task transfer = test.TransactAsync(Append(test.First, -1), Append(test.Second, 1).Slowly());
            Exception? error = await Record.ExceptionAsync(() => transfer);

            error.ShouldBeOfType<CacheException>().Failure.ShouldBe(CacheFailure.TimedOut);
            test.Attempts.ShouldBe(1);
            (await test.ReadAsync(test.First)).ShouldBeEmpty();
            (await test.ReadAsync(test.Second)).ShouldBeEmpty();
        });

    [Fact]
    public void Cancelling_a_read_only_transaction_stops_its_first_call() => Run(SlowCall, async test =>
    {
        using var client = new CancellationTokenSource();
        test.Transaction = test.Group.Api.CreateTransaction(TransactionMode.Optimistic);
        test.Transaction.CancellationToken = client.Token;
        Task audit = test.TransactAsync(Read(test.First), Read(test.Second).Slowly());
        await test.World.PassAsync(SlowCall / 4);

        client.Cancel();
        await test.World.PassAsync(SlowCall / 8);

        audit.IsCanceled.ShouldBeTrue();
        test.Attempts.ShouldBe(1);
    });

    [Fact]
    public void Slow_requests_that_reach_one_owner_together_take_turns() => Run(SlowCall / 4, async test =>
    {
        // A message ends after 4 MB, so each call gets its own request. The procedure ignores the padding.
        byte[] padding = [(byte)':', .. new byte[4 << 20]];
        string[] accounts = [test.Second, test.FindAccount(node: 2, "other")];
        ProcedureCall[] calls = [.. accounts
            .Select(account => Append(account, 1).Slowly())
            .Select(call => call with { Argument = (byte[])[.. call.Argument.Span, .. padding] })];

        await test.TransactAsync(calls);

        test.Attempts.ShouldBe(1);
        foreach (string account in accounts) (await test.ReadAsync(account)).ShouldBe([1]);
    });

    private static void Run(TimeSpan jobDuration, Func<Fixture, Task> test) => Simulation.Run(
        new Scenario("slow call")
        {
            Clients = 0,
            MaxMessageDelay = TimeSpan.FromMilliseconds(5),
            NextJobDuration = _ => jobDuration,
            Settled = (world, _) => test(new Fixture(world)),
        },
        seed: 2);

    /// <summary>A transaction on the first node, and an account on each of the two other nodes.</summary>
    private sealed class Fixture(World world)
    {
        public World World => world;

        public CacheGroup Group => world.Nodes[0].Group;

        public TransactionCoordinator Transaction { get; set; } =
            world.Nodes[0].Group.Api.CreateTransaction(TransactionMode.Locking);

        public int Attempts { get; private set; }

        public string First => FindAccount(node: 1, "account");

        public string Second => FindAccount(node: 2, "account");

        public string FindAccount(int node, string prefix) => Enumerable.Range(0, 1000)
            .Select(i => $"{prefix}-{i}")
            .First(key => Group.GetOwner(key).Name == world.Nodes[node].Member.Name);

        public async Task TransactAsync(params ProcedureCall[] calls) => await Transaction.RunAsync(async () =>
        {
            Attempts++;
            await Group.Api.CallAsync(Transaction, calls);
            return true;
        });

        public async Task<int[]> ReadAsync(string account) =>
            ParseEntries((await Group.GetIfPresentAsync(account))?.Bytes ?? default);
    }
}
