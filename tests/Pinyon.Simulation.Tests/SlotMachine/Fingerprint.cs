using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>
/// A 64-bit hash that identifies a state of the model. Among ten million states, the probability of any collision is
/// three in a million.
/// </summary>
internal readonly record struct Fingerprint(ulong Value)
{
    public Fingerprint Add(ulong number)
    {
        UInt128 product = Math.BigMul(Value ^ number ^ 0x2545F4914F6CDD1D, 0x9E3779B97F4A7C15);
        return new Fingerprint(((ulong)(product >> 64) ^ (ulong)product) * 0xD6E8FEB86659FD93);
    }

    public Fingerprint Add(long number) => Add((ulong)number);

    public Fingerprint Add(params ReadOnlySpan<bool> flags)
    {
        ulong bits = 1;
        foreach (bool flag in flags) bits = (bits << 1) | (flag ? 1UL : 0);
        return Add(bits);
    }

    public Fingerprint Add(params ReadOnlySpan<SlotSet> sets)
    {
        ulong bits = 1;
        foreach (SlotSet set in sets) bits = (bits << 1) | (set.IsEmpty ? 0 : 1UL);
        return Add(bits);
    }

    public Fingerprint Add(ReplicaSlots slots) => Add(slots[0], slots[1]);

    /// <summary>Adds the parts of a status that its receiver retains, without the values of the counters.</summary>
    public Fingerprint Add(SlotStatus? status) => status is null
        ? Add(-1)
        : Add(status.RunId)
            .Add(status.RingChecksum)
            .Add(status.IsLeaving, status.Generation == 0)
            .Add(status.Wanted, status.Owned, status.Draining, status.Complete, status.Synced)
            .Add(status.Yielded, status.Superseded)
            .Add(status.SideSize)
            .Add(Array.ConvertAll(OneSlot.Names, status.Unreachable.Contains))
            .Add(status.Replicated);
}
