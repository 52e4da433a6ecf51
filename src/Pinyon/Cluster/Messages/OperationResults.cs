namespace Pinyon.Messages;

/// <summary>The results of a request, one for each item, and the message budget that they occupy.</summary>
internal readonly record struct OperationResults(PeerResult[] Results, BudgetReservation Reservation)
{
    /// <summary>Wraps results that need no budget, because they have no values.</summary>
    public OperationResults(params PeerResult[] results)
        : this(results, BudgetReservation.None)
    {
    }
}
