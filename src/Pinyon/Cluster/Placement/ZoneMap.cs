using System.Collections.Immutable;

namespace Pinyon.Placement;

/// <summary>
/// Groups the members of a slot table by <see cref="Member.Zone"/>. A member without a zone forms a zone of its own.
/// </summary>
/// <remarks>
/// A zone is identified by the index of its first member. Two member lists that group their members in the same way
/// therefore have the same map, however their zones are named.
/// </remarks>
internal sealed class ZoneMap
{
    private readonly int[] _zones;

    public ZoneMap(ImmutableArray<Member> members)
    {
        _zones = new int[members.Length];
        Dictionary<string, int> firstMembers = new(StringComparer.Ordinal);
        for (int member = 0; member < members.Length; member++)
        {
            string name = members[member].Zone;
            bool isFirst = string.IsNullOrEmpty(name) || firstMembers.TryAdd(name, member);
            _zones[member] = isFirst ? member : firstMembers[name];
        }

        Count = _zones.Distinct().Count();
        AffectsPlacement = Count > 1 && Count < members.Length;
    }

    /// <summary>The number of zones.</summary>
    public int Count { get; }

    /// <summary>
    /// Whether the zones change any preference list. They do not if all members share one zone, or if no two do.
    /// </summary>
    public bool AffectsPlacement { get; }

    /// <summary>Returns the zone of the member with the given index.</summary>
    public int ZoneOf(int member) => _zones[member];

    /// <summary>Returns the indexes of all members in the zones of <paramref name="members"/>.</summary>
    public int[] GetMembersInZonesOf(int[] members)
    {
        int[] zones = Array.ConvertAll(members, ZoneOf);
        return [.. Enumerable.Range(0, _zones.Length).Where(member => zones.Contains(_zones[member]))];
    }
}
