using Pinyon.HitRates.Caches;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>Applies random shard operations to a policy and tracks what it must hold.</summary>
internal sealed class PolicyModel(FakeEntries entries, IEvictionPolicy policy, int slots, Random random, int mostCharge)
{
    // An entry's header has more bits, but not all of them are reserved for the policy.
    private const int BitsLimit = 1 << 4;

    private readonly Dictionary<int, int> _charges = [];
    private readonly Dictionary<int, ulong> _hashes = [];

    public int Evicted { get; private set; }

    public void Step(long now)
    {
        int number = random.Next(1, slots + 1);
        if (!_charges.ContainsKey(number)) Add(number, now);
        else Touch(number, now);
        while (policy.TotalCharge > policy.Capacity) Evict(now);
    }

    /// <summary>Returns a message for each inconsistency.</summary>
    public List<string> FindInconsistencies()
    {
        List<string> faults = [];
        IReadOnlyCollection<uint> held = policy.CheckConsistency(faults);
        IEnumerable<uint> expected = _charges.Keys.Order().Select(FakeEntries.Reference);
        if (!held.Order().SequenceEqual(expected)) faults.Add("holds others");
        if (held.Any(entry => entries.Entries.GetBits(entry) >= BitsLimit)) faults.Add("uses more than four bits");
        int charged = _charges.Values.Sum();
        if (policy.TotalCharge != charged) faults.Add($"charges {policy.TotalCharge}, not {charged}");
        return faults;
    }

    private void Add(int number, long now)
    {
        ulong hash = (ulong)random.NextInt64();
        int charge = random.Next(1, mostCharge + 1);
        policy.RecordMiss(hash);
        uint entry = entries.Write(number, hash, charge);
        if (random.Next(10) == 0) policy.AddCopy(entry, hash);
        else policy.Add(entry, hash, now);
        _charges[number] = charge;
        _hashes[number] = hash;
    }

    private void Touch(int number, long now)
    {
        uint entry = FakeEntries.Reference(number);
        switch (random.Next(10))
        {
            case 0:
                policy.Remove(entry, _hashes[number]);
                Forget(number);
                break;
            case 1:
                int old = _charges[number];
                _charges[number] = random.Next(1, mostCharge + 1);
                entries.Recharge(number, _charges[number]);
                policy.Resize(entry, old, _hashes[number], now);
                break;
            case 2:
                Move(number, random.Next(1, slots + 1));
                break;
            case 3:
                policy.Capacity += random.Next(-1, 2);
                policy.Capacity = Math.Max(policy.Capacity, 1);
                break;
            case 4:
                AccessFrequency frequency = random.Next(2) == 0 ? AccessFrequency.Once : AccessFrequency.Repeatedly;
                policy.Promote(entry, frequency);
                (policy.GetAccessFrequency(entry) >= frequency).ShouldBeTrue();
                break;
            default:
                policy.RecordHit(entry, _hashes[number], now);
                break;
        }
    }

    private void Move(int from, int to)
    {
        if (_charges.ContainsKey(to)) return;
        entries.Copy(from, to);
        policy.Move(FakeEntries.Reference(from), FakeEntries.Reference(to));
        _charges[to] = _charges[from];
        _hashes[to] = _hashes[from];
        Forget(from);
    }

    private void Evict(long now)
    {
        Forget(FakeEntries.Number(policy.Evict(now)));
        Evicted++;
    }

    private void Forget(int number)
    {
        _charges.Remove(number).ShouldBeTrue($"{number} was not there");
        _hashes.Remove(number);
    }
}
