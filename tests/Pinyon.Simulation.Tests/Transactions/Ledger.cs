namespace Pinyon.Simulation.Tests.Transactions;

/// <summary>Records the transactions of a <see cref="Bank"/>, and checks them against the guarantees.</summary>
internal sealed class Ledger
{
    // Transfer 7 adds the entry -7 to one account and 7 to another, so the accounts add up to zero, and an audit shows
    // exactly which transfers it has seen. The rules come from guarantees.md and failures.md:
    //
    //   always                        no transfer is applied twice, or after it has reported that it wrote nothing
    //   unless a member may be down   an audit sees every acknowledged transfer, and no part of a transfer
    //   without any fault             no outcome is unknown, and a transaction fails only at a time limit
    //
    // A transfer with an unknown outcome may be partial after any fault, because one broken connection can lose a
    // commit. Joins, leaves and slow handlers are not faults.

    public List<Transfer> Transfers { get; } = [];

    public List<Audit> Audits { get; } = [];

    /// <summary>The transactions that have failed.</summary>
    public List<FailedTransaction> Failures { get; } = [];

    /// <param name="firstFault">The start of the first fault, or <see cref="TimeSpan.MaxValue"/>.</param>
    /// <param name="firstLoss">The same for the faults after which a member may count as down.</param>
    /// <exception cref="RuleException">A rule is broken.</exception>
    public void Check(TimeSpan firstFault, TimeSpan firstLoss)
    {
        foreach (FailedTransaction failure in Failures.Where(each => each.End < firstFault))
        {
            Require(failure.HasReachedTimeLimit, "A transaction failed in a healthy cluster.", failure);
        }

        Audits.ForEach(CheckEntries);
        foreach (Audit audit in Audits.Where(audit => audit.End < firstLoss))
        {
            CheckAcknowledged(audit);
            CheckAtomic(audit, mayBeSplit: audit.End >= firstFault);
        }

        CheckOneOrder(Audits.Where(audit => audit.IsTransaction && audit.End < firstFault));
    }

    /// <summary>Checks that an audit has seen both entries of each transfer that was acknowledged before it.</summary>
    public void CheckAcknowledged(Audit audit)
    {
        foreach (Transfer transfer in Transfers.Where(each => each.AcknowledgedAt < audit.Start))
        {
            bool isSeen = audit.Has(transfer.From, -transfer.Number) && audit.Has(transfer.To, transfer.Number);
            Require(isSeen, "An acknowledged transfer is missing.", (transfer, audit));
        }
    }

    private static void Require(bool condition, string rule, object details)
    {
        if (!condition) throw new RuleException(rule, details);
    }

    // In a serial order, each audit sees everything that the audits before it have seen.
    private static void CheckOneOrder(IEnumerable<Audit> audits)
    {
        Audit[] ordered = [.. audits.OrderBy(audit => audit.AllEntries.Count())];
        foreach ((Audit earlier, Audit later) in ordered.Zip(ordered.Skip(1)))
        {
            bool isOrdered = !earlier.AllEntries.Except(later.AllEntries).Any();
            Require(isOrdered, "Two audits disagree about the order of transfers.", (earlier, later));
        }
    }

    private void CheckEntries(Audit audit)
    {
        Require(audit.AllEntries.CountBy(entry => entry).All(each => each.Value == 1), "A transfer ran twice.", audit);
        foreach (Transfer transfer in Transfers.Where(each => each.HasWrittenNothing))
        {
            bool isSeen = audit.Has(transfer.From, -transfer.Number) || audit.Has(transfer.To, transfer.Number);
            Require(!isSeen, "A transfer that failed has written.", (transfer, audit));
        }
    }

    private void CheckAtomic(Audit audit, bool mayBeSplit)
    {
        foreach (Transfer transfer in Transfers.Where(each => !mayBeSplit || each.AcknowledgedAt is not null))
        {
            bool hasDebit = audit.Has(transfer.From, -transfer.Number);
            bool hasCredit = audit.Has(transfer.To, transfer.Number);

            // Plain reads take the accounts in turn, so a transfer can commit between two of them.
            bool isSeenByLaterRead = transfer.From > transfer.To ? hasDebit : hasCredit;
            bool isAtomic = hasDebit == hasCredit || (!audit.IsTransaction && isSeenByLaterRead);
            Require(isAtomic, "The accounts do not add up: a transfer is partial.", (transfer, audit));
        }
    }
}

/// <summary>A transaction that writes the accounts with the indexes <c>From</c> and <c>To</c>.</summary>
internal sealed record Transfer(int Number, int From, int To, TimeSpan Start)
{
    public TimeSpan? AcknowledgedAt { get; set; }

    /// <summary>Whether the transfer was abandoned, or failed with an error that promises this.</summary>
    public bool HasWrittenNothing { get; set; }
}

/// <summary>A transfer or an audit that has ended with an error.</summary>
internal sealed record FailedTransaction(CacheException Error, bool IsSlowAndOptimistic, TimeSpan Start, TimeSpan End)
{
    /// <summary>
    /// Whether it has waited too long for other transactions. A slow optimistic read must also wait for its keys and
    /// run within one request timeout.
    /// </summary>
    public bool HasReachedTimeLimit => Error.Failure switch
    {
        CacheFailure.NotAppliedInTime => End - Start >= Guarantees.TransactionTimeout,
        CacheFailure.TimedOut => IsSlowAndOptimistic && End - Start >= Guarantees.CommandTimeout,
        _ => false,
    };
}

/// <summary>The entries of all accounts, read in one transaction, or else by one plain read after another.</summary>
internal sealed record Audit(int[][] Accounts, bool IsTransaction, TimeSpan Start, TimeSpan End)
{
    public IEnumerable<int> AllEntries => Accounts.SelectMany(entries => entries);

    public bool Has(int account, int entry) => Accounts[account].Contains(entry);

    public override string ToString() => $"{(IsTransaction ? "Audit" : "Plain reads")} from {Start} to {End}: "
        + string.Join(" | ", Accounts.Select(entries => string.Join(' ', entries)));
}
