namespace Pinyon.Resp.Collections;

/// <summary>A point in the order of a sorted set, given by a score, a member, or both.</summary>
internal readonly ref struct ScoreBound
{
    private readonly ulong? _sortKey;
    private readonly ReadOnlySpan<byte> _member;
    private readonly bool _hasMember;
    private readonly bool _isAfterEqual;

    /// <summary>Creates the point before or after all members that have a score.</summary>
    public ScoreBound(double score, bool isAfterEqual)
    {
        _sortKey = ToSortKey(score);
        _isAfterEqual = isAfterEqual;
    }

    /// <summary>Creates the point before or after a member. Without a score, only members are compared.</summary>
    public ScoreBound(double? score, ReadOnlySpan<byte> member, bool isAfterEqual)
    {
        _sortKey = score is { } value ? ToSortKey(value) : null;
        _member = member;
        _hasMember = true;
        _isAfterEqual = isAfterEqual;
    }

    /// <summary>Returns an integer that sorts like a score. Both zeros get the same integer.</summary>
    public static ulong ToSortKey(double score)
    {
        ulong bits = BitConverter.DoubleToUInt64Bits(score == 0 ? 0 : score);
        return score < 0 ? ~bits : bits | (1UL << 63);
    }

    /// <summary>Returns whether the point lies after an item.</summary>
    public bool IsAfter(Item item) => IsAfter(ToSortKey(item.Score)) ?? IsAfterEqual(item.Name);

    /// <summary>Returns whether the point lies after the items with a sort key, or null if the name decides.</summary>
    public bool? IsAfter(ulong sortKey)
    {
        if (_sortKey is { } own && own != sortKey) return own > sortKey;
        return _hasMember ? null : _isAfterEqual;
    }

    private bool IsAfterEqual(ReadOnlySpan<byte> name)
    {
        int order = _member.SequenceCompareTo(name);
        return order == 0 ? _isAfterEqual : order > 0;
    }
}
