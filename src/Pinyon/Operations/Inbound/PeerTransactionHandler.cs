using Pinyon.Messages;
using Pinyon.Messages.Budget;

namespace Pinyon.Operations.Inbound;

/// <summary>Runs the transactions that other members request, and bounds the memory that each reply uses.</summary>
/// <param name="budget">The message budget from which a reply's bytes are reserved.</param>
internal sealed class PeerTransactionHandler(MessageBudget budget)
{
    /// <summary>Runs a request's transactions, and returns the results with the budget that they occupy.</summary>
    public async ValueTask<(PeerResult[] Results, BudgetReservation Share)> HandleAsync(
        LocalGroup group, PeerRequest request, CancellationToken cancellationToken)
    {
        // 1. Reserve memory for the results now, because a procedure cannot wait.
        long estimate = EstimateReplyBytes(group, request);
        if (await budget.ReserveAsync(estimate, request.BudgetTimeout, cancellationToken) is not { } share)
        {
            return ([.. request.Items.Select(static _ => new PeerResult(PeerStatus.Busy))], BudgetReservation.None);
        }

        try
        {
            // 2. Run the transactions until the reply is full.
            PeerResult[] results = await group.Transactions.RunAsync(request, PeerReadHandler.MaxReplyBytes);
            long bytes = 0;
            for (int i = 0; i < results.Length; i++) bytes += results[i].Bytes;

            // 3. If the estimate was too low, reserve again. Drop the results if the budget has no space for them.
            if (bytes > Math.Max(estimate, MessageBudget.MaxUncountedBytes))
            {
                share.Dispose();
                share = await budget.ReserveAsync(bytes, request.BudgetTimeout, cancellationToken)
                    ?? DropValues(results);
            }

            share.ShrinkTo(bytes);
            return (results, share);
        }
        catch
        {
            share.Dispose();
            throw;
        }
    }

    // Assumes that each transaction returns the values of all its keys, unless it is a plain write.
    private static long EstimateReplyBytes(LocalGroup group, PeerRequest request)
    {
        if (request.Operation is PeerOperation.WriteTransaction) return 0;

        long bytes = 0;
        for (int i = 0; i < request.Items.Length && bytes < PeerReadHandler.MaxReplyBytes; i++)
        {
            bytes += group.Transactions.EstimateResultBytes(request.Items[i].Transaction!);
        }

        return bytes;
    }

    private static BudgetReservation DropValues(PeerResult[] results)
    {
        for (int i = 0; i < results.Length; i++)
        {
            if (results[i].Status is PeerStatus.Executed) results[i] = new PeerResult(PeerStatus.ResultTooLarge);
        }

        return BudgetReservation.None;
    }
}
