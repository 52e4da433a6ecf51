using Pinyon.Messages;
using Pinyon.Migration;

namespace Pinyon.Simulation.Tests.SlotMachine;

// The invariants of the model, and the identity of its states.
internal sealed partial class ClusterModel
{
    private bool MustHaveWrite => _write is WriteState.Acknowledged or WriteState.Replicated;

    private bool IsUpdate => _options.MinMembersOfUpdate is not null;

    /// <summary>Returns the invariant that this state violates, or null.</summary>
    public string? FindViolation()
    {
        int servers = 0;
        bool isStored = false;
        bool isMissed = false;
        foreach (int index in Indexes)
        {
            Node node = _nodes[index];
            bool isServing = node.Machine is { IsServing: true } && IsUsed(index);
            servers += isServing ? 1 : 0;
            isStored |= node.HasWrite;
            isMissed |= isServing && !node.HasWrite;
        }

        if (MustHaveWrite && !isStored) return "The write is lost.";
        if (IsUpdate && FindUnsafeUpdate() is { } unsafeUpdate) return unsafeUpdate;
        if ((_wasRunningNodeDown && !_options.IsSingleAbsence) || _options.MayKillDuringChange) return null;
        if (servers > 1) return "Two nodes serve the slot.";
        return MustHaveWrite && isMissed ? "A node serves the slot without the write." : null;
    }

    /// <summary>Returns the reason why the cluster must not remain in this state, or null.</summary>
    public string? FindUnfinishedWork()
    {
        int[] copies = [.. Indexes.Where(IsSurvivor).Take(_options.Replicas + 1)];
        foreach (int node in Indexes.Where(IsRunning))
        {
            MachineState machine = _nodes[node].Machine!;
            string name = OneSlot.Names[node];
            if (!IsStaying(node)) return $"{name} never exits.";
            if (machine.IsServing != (node == copies[0])) return "The preferred member is not the only owner.";
            if (machine.IsServing && !machine.MayUpdate) return "The owner never applies updates.";
            if (machine.IsDraining) return $"{name} keeps draining.";
            if (machine.IsStoring != copies.Contains(node)) return $"{name} is wrong about storing the slot.";
            if (!machine.IsStoring) continue;
            if (!machine.IsComplete) return $"The copy of {name} is not complete.";
            if (MustHaveWrite && !_nodes[node].HasWrite) return $"{name} never gets the write.";
        }

        PeerState?[] replicas = [.. copies.Skip(1).Select(replica => _nodes[copies[0]].Machine!.Peers[replica])];
        return replicas.All(replica => replica is { Synced.IsEmpty: false }) ? null : "The replica is not synced.";
    }

    /// <summary>Returns the same value for all states that behave alike.</summary>
    public Fingerprint GetFingerprint()
    {
        Fingerprint result = default(Fingerprint)
            .Add(_members)
            .Add(_usedBudget)
            .Add((long)_write)
            .Add(_absent ?? -1)
            .Add(_cutLinks)
            .Add(_wasRunningNodeDown);
        foreach (int index in Indexes)
        {
            ref Node node = ref _nodes[index];
            ulong process = node.Machine?.Shape.Value ?? (ulong)node.RunId;
            result = result.Add(process).Add((long)node.Leave).Add(node.HasWrite);
            foreach (int peer in Indexes)
            {
                if (peer != index) result = AddLink(result, index, peer);
            }
        }

        return result;
    }

    public override string ToString() => string.Join(" | ", Indexes.Select(node =>
        $"{OneSlot.Names[node]}{(_nodes[node].HasWrite ? "*" : "")}: {_nodes[node].Machine?.ToString() ?? "-"}"));

    private string? FindUnsafeUpdate()
    {
        int[] updaters = [.. Indexes.Where(node => _nodes[node].Machine is { MayUpdate: true })];
        if (updaters.Length > 1) return "Two nodes apply updates.";

        // After a long outage, only an update that a replica has confirmed must be known.
        bool mustBeKnown = _options.Budget.Contains(StepKind.Outlast) ? _write is WriteState.Replicated : MustHaveWrite;
        return mustBeKnown && updaters.Any(node => !_nodes[node].HasWrite) ? "An update uses an old entry." : null;
    }

    // Rounds, generations and transfer IDs grow without bound, but each new value is higher than all earlier ones, and
    // they arrive in order. So it only matters which copies of a sender's counter are equal.
    private Fingerprint AddLink(Fingerprint result, int sender, int receiver)
    {
        long? round = _nodes[sender].Machine?.Round;
        long? claimRound = _nodes[sender].Machine?.ClaimRound;
        PeerState? current = _nodes[sender].Machine?.Peers[receiver];
        PeerState? received = _nodes[receiver].Machine?.Peers[sender];
        result = result.Add((long)_nodes[sender].Scans[receiver]).Add(
            _nodes[sender].IsQueued[receiver],
            received?.Status?.Round >= round,
            received?.Status?.Round == claimRound,
            received?.Status?.Generation == current?.Generation,
            received?.AcceptedTransferId == current?.Transfer?.Id);
        if (_nodes[receiver].Delayed[sender] is (SlotStatus delayed, var introduced))
        {
            result = result.Add(delayed).Add(delayed.AcknowledgedRunId).Add(
                introduced is null,
                delayed.Round >= round,
                delayed.Round == claimRound,
                delayed.Generation == current?.Generation,
                delayed.Generation == received?.Status?.Generation,
                delayed.Transfer is null,
                delayed.Transfer?.Id == current?.Transfer?.Id,
                delayed.Transfer?.Id == received?.AcceptedTransferId);
        }

        if (_nodes[sender].Delayed[receiver] is not (SlotStatus reply, _)) return result;
        return result.Add(
            reply.AcknowledgedRound >= round,
            reply.AcknowledgedRound == claimRound,
            reply.AcknowledgedGeneration == current?.Generation,
            reply.AcknowledgedTransferId == current?.Transfer?.Id);
    }
}
