using System.Net;
using System.Text;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Membership.Gossip;

/// <summary>
/// Holds this node's seed addresses, and records which nodes have answered at them. A seed can be a host name, so a
/// node's own address does not always show that the node is a seed.
/// </summary>
internal sealed class SeedList
{
    /// <summary>The maximum number of processes that are remembered as having answered at a seed address.</summary>
    private const int MaxAnswers = 256;

    /// <summary>The maximum number of seeds that an introduction lists.</summary>
    private const int MaxHashes = 32;

    private readonly HostPort[] _addresses;
    private readonly ulong?[] _clusterIds;
    private readonly ulong?[] _firstRunIds;
    private readonly HashSet<uint> _allHashes;
    private readonly Queue<ulong> _answeredRunIds = [];

    /// <summary>Creates the list.</summary>
    /// <param name="configured">The configured seeds, which may include <paramref name="self"/>.</param>
    /// <param name="self">This node's address.</param>
    public SeedList(IReadOnlyList<HostPort> configured, HostPort self)
    {
        _addresses = [.. configured.Distinct().Where(seed => seed != self)];
        _clusterIds = new ulong?[_addresses.Length];
        _firstRunIds = new ulong?[_addresses.Length];
        _allHashes = [.. configured.Select(HashOf)];
        Hashes = [.. _allHashes.Order().Take(MaxHashes)];
    }

    /// <summary>The seeds other than this node's own address.</summary>
    public IReadOnlyList<HostPort> Addresses => _addresses;

    /// <summary>The seeds that are host names, at which any node may answer.</summary>
    public IEnumerable<HostPort> HostNames => _addresses.Where(seed => !IPAddress.TryParse(seed.Host, out _));

    /// <summary>The sorted hashes of the configured seeds, which are equal on nodes with the same seeds.</summary>
    public IReadOnlyList<uint> Hashes { get; }

    public static uint HashOf(HostPort address) => (uint)StableHash.Of(Encoding.UTF8.GetBytes(address.ToString()));

    /// <summary>Returns a seed's position in the list, from 1, or 0 if the address is not a seed.</summary>
    public uint GetPosition(HostPort address) => (uint)(Array.IndexOf(_addresses, address) + 1);

    /// <summary>Returns whether a node runs at one of the seed addresses.</summary>
    public bool Contains(GossipPeer node) => GetPosition(node.Address) > 0 || _answeredRunIds.Contains(node.RunId);

    /// <summary>Returns the seed addresses at which a node may run.</summary>
    public IEnumerable<HostPort> FindAddressesOf(GossipPeer node) => GetPosition(node.Address) > 0
        ? [node.Address]
        : HostNames.Where(seed => seed.Port == node.Address.Port);

    /// <summary>Records the sender of an introduction that answers a pull to a seed, and ignores others.</summary>
    public void RecordAnswer(GossipMessage introduction)
    {
        if (introduction.Sequence == 0 || introduction.Sequence > _addresses.Length) return;
        uint index = introduction.Sequence - 1;
        _firstRunIds[index] ??= introduction.From.RunId;
        if (LeadsOnlyTo(_addresses[index], introduction.From)) _clusterIds[index] = introduction.ClusterId;
        if (_answeredRunIds.Contains(introduction.From.RunId)) return;
        if (_answeredRunIds.Count == MaxAnswers) _answeredRunIds.Dequeue();
        _answeredRunIds.Enqueue(introduction.From.RunId);
    }

    /// <summary>
    /// Returns whether an introduction comes from the cluster that these seeds describe. Its sender must be the first
    /// process that has answered at a seed address, and must have no seeds except those in this list.
    /// </summary>
    /// <remarks>
    /// The founder of any cluster meets these conditions at a reused address, so a second address in this list must be
    /// one of the sender's seeds or members.
    /// </remarks>
    public bool DescribesClusterOf(GossipMessage introduction)
    {
        int index = Array.IndexOf(_firstRunIds, introduction.From.RunId);
        if (index < 0 || !_allHashes.IsSupersetOf(introduction.SeedHashes)) return false;
        IEnumerable<uint> members = introduction.Rumors.Select(rumor => HashOf(rumor.Member.Address));
        uint[] sender = [HashOf(_addresses[index]), HashOf(introduction.From.Address)];
        return _allHashes.Overlaps(introduction.SeedHashes.Concat(members).Except(sender));
    }

    /// <summary>Returns whether no cluster except the given one can answer at a seed address.</summary>
    public bool AllBelongTo(ulong clusterId) => Array.TrueForAll(_clusterIds, id => id == clusterId);

    /// <summary>Returns false if the seed may be a host name at which several nodes answer.</summary>
    private static bool LeadsOnlyTo(HostPort seed, GossipPeer node) =>
        seed == node.Address || seed.Host is "localhost" || IPAddress.TryParse(seed.Host, out _);
}
