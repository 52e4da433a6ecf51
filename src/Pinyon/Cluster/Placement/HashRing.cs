using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;

namespace Pinyon.Placement;

/// <summary>
/// A consistent hash ring of 2^32 points. Each point belongs to the member whose virtual node comes next, clockwise.
/// </summary>
internal sealed class HashRing
{
    /*
     * Each member has `weight x virtualNodes` points that depend only on its name, so adding or removing a member does
     * not move the points of the others [1]. More virtual nodes balance the ring better (the deviation falls with the
     * square root of their number), but cost build time and 8 bytes each.
     *
     * A virtual node is packed into one integer, so a plain sort builds the same ring for any order of members:
     *
     *   63          32 31           0
     *  +--------------+--------------+
     *  |    point     | member index |     on equal points, the member whose name sorts first comes first
     *  +--------------+--------------+
     *
     * [1] D. Karger et al., "Consistent Hashing and Random Trees", STOC 1997.
     */

    private readonly ulong[] _virtualNodes;

    /// <summary>Builds the ring.</summary>
    /// <param name="members">The members. The ring identifies each member by its index in this snapshot.</param>
    /// <param name="virtualNodes">The number of virtual nodes for each unit of a member's weight.</param>
    /// <param name="pointOf">
    /// The hash function that maps a member's name and a virtual node's number to a point on the ring.
    /// </param>
    public HashRing(MembershipSnapshot members, int virtualNodes, Func<string, int, uint> pointOf)
    {
        ImmutableArray<Member> sorted = members.Members;
        _virtualNodes = new ulong[sorted.Sum(member => member.Weight) * virtualNodes];
        int next = 0;
        for (int index = 0; index < sorted.Length; index++)
        {
            Member member = sorted[index];
            for (int i = 0; i < member.Weight * virtualNodes; i++)
            {
                _virtualNodes[next++] = ((ulong)pointOf(member.Name, i) << 32) | (uint)index;
            }
        }

        Array.Sort(_virtualNodes);
    }

    /// <summary>The total number of virtual nodes on the ring.</summary>
    public int Count => _virtualNodes.Length;

    public uint PointAt(int position) => (uint)(_virtualNodes[position] >> 32);

    public int MemberAt(int position) => (int)(uint)_virtualNodes[position];

    /// <summary>
    /// Returns the index of the first virtual node at or after <paramref name="point"/>, wrapping around at the end of
    /// the ring.
    /// </summary>
    public int PositionOf(uint point)
    {
        int found = Array.BinarySearch(_virtualNodes, (ulong)point << 32);
        int position = found >= 0 ? found : ~found;
        return position < Count ? position : 0;
    }

    /// <summary>Returns the index of the member that owns a point on the ring.</summary>
    public int OwnerOf(uint point) => MemberAt(PositionOf(point));

    /// <summary>
    /// Returns the position of a member's virtual node on the ring: the upper 32 bits of the hash of the member's name
    /// in UTF-8, followed by <paramref name="number"/> as 4 little-endian bytes.
    /// </summary>
    public static uint PointOf(string member, int number)
    {
        Span<byte> buffer = stackalloc byte[Encoding.UTF8.GetMaxByteCount(member.Length) + sizeof(int)];
        int length = Encoding.UTF8.GetBytes(member, buffer);
        BinaryPrimitives.WriteInt32LittleEndian(buffer[length..], number);
        return (uint)(StableHash.Of(buffer[..(length + sizeof(int))]) >> 32);
    }
}
