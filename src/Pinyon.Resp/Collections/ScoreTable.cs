using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;

namespace Pinyon.Resp.Collections;

/// <summary>
/// Collects the members and scores that a command such as ZUNION computes, and sorts them once at the end. In a sorted
/// set, each new score would move its member. Use a table on one thread only.
/// </summary>
/// <param name="keyspace">Supplies the budget for the table's memory, and the meter for its work.</param>
internal sealed class ScoreTable(Keyspace keyspace) : IDisposable
{
    // The members are an array in the order of their insertion, and their names are concatenated in a second array. A
    // hash table with linear probing finds them. A removed member stays in all three, with a score of NaN.

    private const int SlotsPerMember = 2;

    /// <summary>The work of a lookup, or of a comparison, in the units of <see cref="WorkMeter"/>.</summary>
    private const int StepCost = 16;

    private readonly HeapAccount _heap = new() { Budget = keyspace.CollectionBudget, Meter = keyspace.View.Meter };
    private readonly int _maxResultLength = keyspace.View.MaxResultLength;
    private ScoredMember[] _members = [];
    private int _memberCount;
    private byte[] _names = [];
    private int _namesLength;

    /// <summary>One more than the position of a member in <see cref="_members"/>, or 0 for a free slot.</summary>
    private int[] _slots = [];

    /// <summary>The number of members that have not been removed.</summary>
    public int Count { get; private set; }

    public ReadOnlySpan<byte> GetName(in ScoredMember member) => _names.AsSpan(member.NameStart, member.NameLength);

    /// <summary>Allocates the memory for a total number of members.</summary>
    /// <exception cref="CacheException">The command exceeds the memory for collections.</exception>
    public void EnsureCapacity(int capacity)
    {
        if (capacity <= _members.Length) return;
        Resize(ref _slots, length: 0);
        Resize(ref _members, capacity);
        Resize(ref _slots, SlotsPerMember * capacity);
        for (int i = 0; i < _memberCount; i++) FindSlot(GetName(_members[i])) = i + 1;
    }

    /// <summary>Adds a member, or aggregates its previous and its new score. No member may have been removed.</summary>
    /// <exception cref="CacheException">The result is too long, or exceeds the memory for collections.</exception>
    public void Add(ReadOnlySpan<byte> name, double score, Func<double, double, double> aggregate)
    {
        if (_members.Length == 0) EnsureCapacity(1);
        ref int slot = ref FindSlot(name);
        if (slot != 0)
        {
            ref ScoredMember member = ref _members[slot - 1];
            member.Score = aggregate(member.Score, score);
            return;
        }

        if (_memberCount == _members.Length)
        {
            EnsureCapacity(_memberCount + 1 + (_memberCount / 2));
            slot = ref FindSlot(name);
        }

        _members[_memberCount] = new ScoredMember(AddName(name), name.Length) { Score = score };
        slot = ++_memberCount;
        Count++;
    }

    public void Remove(ReadOnlySpan<byte> name)
    {
        if (Count > 0 && FindSlot(name) is > 0 and int slot) Remove(ref _members[slot - 1]);
    }

    /// <summary>Gives each member the score that a function returns, and removes the member if that is null.</summary>
    public void Update(Func<ReadOnlySpan<byte>, double, double?> getScore)
    {
        _heap.Meter.Add(_memberCount);
        foreach (ref ScoredMember member in _members.AsSpan(0, _memberCount))
        {
            if (member.IsRemoved) continue;
            if (getScore(GetName(member), member.Score) is { } score) member.Score = score;
            else Remove(ref member);
        }
    }

    /// <summary>Returns the members in the order of a sorted set. The table must not be changed afterwards.</summary>
    public ReadOnlySpan<ScoredMember> Sort()
    {
        Resize(ref _slots, length: 0);
        int count = 0;
        foreach (ScoredMember member in _members.AsSpan(0, _memberCount))
        {
            if (!member.IsRemoved) _members[count++] = member;
        }

        _heap.Meter.Add((long)StepCost * count * int.Log2(count));
        _heap.Meter.AddCopy((long)_namesLength * int.Log2(count));
        Span<ScoredMember> members = _members.AsSpan(0, count);
        members.Sort(Compare);
        return members;
    }

    public void Dispose()
    {
        _members = [];
        _names = [];
        _slots = [];
        _heap.Clear();
    }

    private int Compare(ScoredMember left, ScoredMember right) => left.Score == right.Score
        ? GetName(left).SequenceCompareTo(GetName(right))
        : left.Score.CompareTo(right.Score);

    private void Remove(ref ScoredMember member)
    {
        if (!member.IsRemoved) Count--;
        member.Score = double.NaN;
    }

    // Returns the slot of a name, or the free slot in which the name belongs.
    private ref int FindSlot(scoped ReadOnlySpan<byte> name)
    {
        _heap.Meter.Add(StepCost + name.Length);
        int index = (int)((uint)KeyHash.Compute(name) % (uint)_slots.Length);
        while (_slots[index] != 0 && !GetName(_members[_slots[index] - 1]).SequenceEqual(name))
        {
            if (++index == _slots.Length) index = 0;
        }

        return ref _slots[index];
    }

    // Returns the position of the name's copy.
    private int AddName(ReadOnlySpan<byte> name)
    {
        const int MinCapacity = 512;
        int start = _namesLength;
        long end = (long)start + name.Length;
        CollectionErrors.ThrowIfResultTooLarge(end + ((_memberCount + 1L) * sizeof(double)), _maxResultLength);
        if (end > _names.Length) Resize(ref _names, (int)Math.Min(MinCapacity + end + (end / 2), _maxResultLength));
        name.CopyTo(_names.AsSpan(start));
        _namesLength = (int)end;
        return start;
    }

    private void Resize<T>(ref T[] array, int length)
    {
        _heap.Add((long)length * Unsafe.SizeOf<T>());
        T[] resized = ByteArrays.AllocateWithRetry(static count => new T[count], length);
        array.AsSpan(0, Math.Min(array.Length, length)).CopyTo(resized);
        _heap.Add(-(long)array.Length * Unsafe.SizeOf<T>());
        array = resized;
    }

    /// <summary>A score, and the position of the name that <see cref="GetName"/> returns.</summary>
    [StructLayout(LayoutKind.Auto)]
    public record struct ScoredMember(int NameStart, int NameLength)
    {
        public double Score { get; set; }

        public readonly bool IsRemoved => double.IsNaN(Score);
    }
}
