using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Gives a group's requests their deadlines, and carries out the decision of <see cref="PhasePolicy"/> for those that
/// arrive while the node does not serve.
/// </summary>
/// <param name="group">The group of the requests.</param>
/// <param name="timeout">The request timeout.</param>
/// <param name="views">The source of the current cluster view and of the start gate.</param>
/// <param name="node">The node's shared clocks.</param>
internal sealed class CallAdmission(LocalGroup group, TimeSpan timeout, ViewPublisher views, NodeContext node)
{
    /// <inheritdoc cref="CallKinds" path="/summary"/>
    public CallKinds Kinds { get; set; } = CallKinds.Required;

    /// <summary>Runs this node's loader for the items of a request that their owners could not load.</summary>
    public Func<RoutedRequest, CancellationToken, Task> LoadMissingAsync { get; set; } = null!;

    private StartGate StartGate => views.LocalState.StartGate;

    /// <summary>Returns the deadline for a request that starts now.</summary>
    public Deadline CreateDeadline() => Deadline.After(timeout, node.TimeProvider);

    public CallKind GetKind(PeerOperation operation) => operation switch
    {
        PeerOperation.Load when group.HasLoader => CallKind.Load,
        PeerOperation.SetWithLoadLease => CallKind.Optional,
        _ when operation.IsRead() => Kinds.Read,
        _ when operation.IsWrite() => Kinds.Write,
        _ when operation.IsLoadLeaseOperation() => CallKind.Optional,
        _ => Kinds.Listing,
    };

    /// <summary>Waits for the node's start, and renews the request's deadline and view.</summary>
    /// <returns>False if the node cannot use its cluster. The request then has its final outcomes.</returns>
    public async Task<bool> WaitAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        await StartGate.StartAsync(cancellationToken);
        call.Deadline = CreateDeadline();
        await StartGate.WaitUntilOpenAsync(GetKind(call.Operation), call.Deadline.Remaining, cancellationToken);
        call.View = views.Current;
        if (!node.IsClient) call.Deadline = CreateDeadline(); // The wait for a join has its own timeout.
        return !await TryRefuseAsync(call, cancellationToken);
    }

    /// <summary>If the node has no cluster, answers the request without one and returns true.</summary>
    public async Task<bool> TryRefuseAsync(RoutedRequest call, CancellationToken cancellationToken)
    {
        if (StartGate.FindRefusal() is not { } refusal) return false;

        call.Deadline = CreateDeadline();
        CallKind kind = GetKind(call.Operation);
        bool loads = kind is CallKind.Load;
        bool misses = loads || StartGate.Decide(kind) is Admission.RunUncached;
        for (int i = 0; i < call.Items.Length; i++)
        {
            call.Outcomes[i] = misses
                ? new ItemOutcome(group.Executor.ReadBeforeJoin(call.Items[i], loads))
                : ItemOutcome.FromError(refusal);
        }

        if (loads) await LoadMissingAsync(call, cancellationToken);
        FailureCounter.Count(call, group);
        return true;
    }
}
