using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Transactions;

namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>
/// One round of distributed transactions: tellers transfer between new accounts and audit them, while other clients run
/// slow procedures on other keys. A <see cref="Ledger"/> checks the results.
/// </summary>
internal sealed class Bank(World world, int round, TimeProvider time)
{
    private const int AccountCount = 5;
    private const int TransactionsPerTeller = 8;
    private const int SlowHandlerCalls = 4;
    private const double SlowShare = 0.15;
    private const double AbandonedShare = 0.1;

    private readonly Ledger _ledger = new();
    private readonly int _earlierWindows = world.Windows.All.Count;
    private readonly string[] _accounts = [.. Enumerable.Range(0, AccountCount).Select(i => $"account-{round}-{i}")];

    private TimeSpan Now => time.GetElapsedTime(0);

    public Task RunAsync() => Task.WhenAll([
        .. Enumerable.Range(0, world.Scenario.Tellers).Select(_ => RepeatAsync(TransactionsPerTeller, ServeAsync)),
        RepeatAsync(SlowHandlerCalls, RunSlowHandlerAsync),
    ]);

    /// <summary>Audits the accounts once the members have converged, and checks all transactions.</summary>
    /// <exception cref="RuleException">A guarantee is broken.</exception>
    public async Task CheckAsync()
    {
        int failures = _ledger.Failures.Count;
        await AuditAsync(world.AnyNode(), TransactionMode.Locking, isSlow: false);
        if (_ledger.Failures.Count > failures)
        {
            throw new RuleException("The last audit failed in a healthy cluster.", _ledger.Failures[^1].Error);
        }

        FailureWindow[] faults = [.. world.Windows.All.Skip(_earlierWindows).Where(each => each.FaultStart != null)];
        FailureWindow[] losses = Array.FindAll(faults, window => window.IsDetectable);
        _ledger.Check(GetStart(faults), GetStart(losses));
        if (losses.All(window => window.KeepsWrites(World.DefaultGroup))) _ledger.CheckAcknowledged(_ledger.Audits[^1]);

        static TimeSpan GetStart(FailureWindow[] windows) =>
            windows is [var first, ..] ? first.FaultStart![0].Time : TimeSpan.MaxValue;
    }

    private async Task RepeatAsync(int count, Func<SimulatedNode, Task> request)
    {
        for (int i = 0; i < count; i++)
        {
            await world.PauseAsync(world.Scenario.MaxPause);
            if (world.FindServingNode() is not { IsLeaving: false } node) continue;
            node.OpenTransactions++;
            try
            {
                await request(node).WaitAsync(node.Process.Stopping.Token);
            }
            catch (OperationCanceledException) when (node.Process.IsStopped)
            {
                // The node was killed, so the outcome stays unknown.
            }

            node.OpenTransactions--;
        }
    }

    private Task ServeAsync(SimulatedNode node)
    {
        bool isSlow = world.Random.NextDouble() < SlowShare;
        return world.Random.Next(8) switch
        {
            0 => AuditAsync(node, TransactionMode.Locking, isSlow),
            1 => AuditAsync(node, TransactionMode.Optimistic, isSlow),
            2 or 3 => ReadInTurnAsync(node),
            _ => TransferAsync(node, isSlow),
        };
    }

    private async Task TransferAsync(SimulatedNode node, bool isSlow)
    {
        int from = world.Random.Next(AccountCount);
        int to = (from + world.Random.Next(1, AccountCount)) % AccountCount;
        var transfer = new Transfer(_ledger.Transfers.Count + 1, from, to, Now);
        _ledger.Transfers.Add(transfer);
        bool readsFirst = world.Random.Next(2) == 0;
        bool commits = world.Random.NextDouble() >= AbandonedShare;

        CacheException? error = await TransactAsync(node, TransactionMode.Locking, isSlow, async transaction =>
        {
            ProcedureCall debit = AccountProcedure.Append(_accounts[from], -transfer.Number);
            ProcedureCall credit = AccountProcedure.Append(_accounts[to], transfer.Number);
            if (readsFirst)
            {
                int[][] source = await CallAsync(node, transaction, [AccountProcedure.Read(_accounts[from])]);
                debit = AccountProcedure.Replace(_accounts[from], [.. source[0], -transfer.Number]);
            }

            await CallAsync(node, transaction, [debit, isSlow ? credit.Slowly() : credit]);
            return commits;
        });

        if (node.Process.IsStopped) return;
        if (error is null && commits) transfer.AcknowledgedAt = Now;
        else transfer.HasWrittenNothing = error?.Failure is not CacheFailure.OutcomeUnknown;
    }

    private async Task AuditAsync(SimulatedNode node, TransactionMode mode, bool isSlow)
    {
        TimeSpan start = Now;
        ProcedureCall[] reads = Array.ConvertAll(_accounts, AccountProcedure.Read);
        if (isSlow) reads[0] = reads[0].Slowly();
        int firstRound = world.Random.Next(1, AccountCount + 1);
        int[][] entries = [];

        CacheException? error = await TransactAsync(node, mode, isSlow, async transaction =>
        {
            int[][] first = await CallAsync(node, transaction, reads[..firstRound]);
            entries = [.. first, .. await CallAsync(node, transaction, reads[firstRound..])];
            return true;
        });

        if (error is null && !node.Process.IsStopped) _ledger.Audits.Add(new(entries, IsTransaction: true, start, Now));
    }

    private async Task ReadInTurnAsync(SimulatedNode node)
    {
        TimeSpan start = Now;
        var entries = new int[AccountCount][];
        try
        {
            for (int i = 0; i < entries.Length; i++)
            {
                CacheEntry? entry = await node.Group.GetIfPresentAsync(_accounts[i]);
                entries[i] = AccountProcedure.ParseEntries(entry?.Bytes ?? default);
            }
        }
        catch (CacheException)
        {
            return; // A read waits for a locked key only for a limited time.
        }

        if (!node.Process.IsStopped) _ledger.Audits.Add(new(entries, IsTransaction: false, start, Now));
    }

    // The outcome does not matter. The other clients check that they are not affected.
    private async Task RunSlowHandlerAsync(SimulatedNode node)
    {
        string key = $"slow-{world.Random.Next(100)}";
        bool writes = world.Random.Next(2) == 0;
        ProcedureCall call = writes ? AccountProcedure.Replace(key, [1]) : AccountProcedure.Read(key);
        await node.Group.Api.CallAsync(call.Slowly());
    }

    private async Task<CacheException?> TransactAsync(
        SimulatedNode node, TransactionMode mode, bool isSlow, Func<TransactionCoordinator, ValueTask<bool>> body)
    {
        TimeSpan start = Now;
        TransactionCoordinator transaction = node.Group.Api.CreateTransaction(mode);
        try
        {
            await transaction.RunAsync(() => body(transaction));
            return null;
        }
        catch (CacheException error)
        {
            bool isSlowAndOptimistic = isSlow && mode is TransactionMode.Optimistic;
            if (!node.Process.IsStopped) _ledger.Failures.Add(new(error, isSlowAndOptimistic, start, Now));
            return error;
        }
    }

    private static async Task<int[][]> CallAsync(
        SimulatedNode node, TransactionCoordinator transaction, ProcedureCall[] calls)
    {
        ItemOutcome[] outcomes = await node.Group.Api.CallAsync(transaction, calls);
        return Array.ConvertAll(outcomes, outcome => AccountProcedure.ParseEntries(outcome.GetProcedureResult()));
    }
}
