namespace Pinyon.Etcd;

/// <summary>A node's registration in etcd.</summary>
/// <param name="Member">The registered node.</param>
/// <param name="Peers">
/// The names that the node lists as its peers. An empty list connects the node with all other nodes that have an empty
/// list.
/// </param>
internal sealed record Registration(Member Member, IReadOnlyList<string> Peers);

/// <summary>Holds the registrations under one cluster name, and selects those of this node's cluster.</summary>
/// <remarks>
/// Several deployments of springcache can share an etcd, and only their lists of peers tell them apart. All members
/// must compute the same member list, so the relation has to be symmetric and transitive: a cluster is a connected
/// component of the graph that links each name to the names in its list. A listed name connects its neighbors even
/// while it is not registered. A node's own list disappears with it, so every node also adds the other members to its
/// list (<see cref="FindListedMembers"/>), and no member depends on a single list.
/// </remarks>
/// <param name="self">The name of this node.</param>
/// <param name="initialPeers">The list of this node, which applies until etcd has this node's registration.</param>
internal sealed class RegistrationTable(string self, IReadOnlyList<string> initialPeers)
{
    /// <summary>The name, which no node can have, that connects all nodes with an empty list.</summary>
    private const string Unnamed = "";

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<string, Member> _registered = new(StringComparer.Ordinal);
    private readonly Dictionary<string, IReadOnlyList<string>> _lists =
        new(StringComparer.Ordinal) { [self] = initialPeers };

    /// <summary>Returns the node that is registered under a name, whichever cluster it belongs to, or null.</summary>
    public Member? Find(string name)
    {
        using (_lock.Enter()) return _registered.GetValueOrDefault(name);
    }

    public void Put(Registration registration)
    {
        string name = registration.Member.Name;
        using (_lock.Enter())
        {
            _registered[name] = registration.Member;
            _lists[name] = registration.Peers;
        }
    }

    public void Remove(string name)
    {
        using (_lock.Enter()) _registered.Remove(name);
    }

    public void Clear()
    {
        using (_lock.Enter()) _registered.Clear();
    }

    /// <summary>Returns the registered nodes, grouped by whether they belong to this node's cluster.</summary>
    /// <param name="current">
    /// The current members. The list of a live member applies even without a registration, because etcd can lose the
    /// registrations of healthy nodes.
    /// </param>
    public ILookup<bool, Member> GroupByMembership(IEnumerable<Member> current)
    {
        string[] live = [self, .. current.Where(member => member.IsLive).Select(member => member.Name)];
        using (_lock.Enter())
        {
            foreach (string gone in _lists.Keys.Except(_registered.Keys).Except(live).ToList()) _lists.Remove(gone);
            HashSet<string> connected = FindConnectedNames();
            return _registered.Values.ToLookup(member => connected.Contains(member.Name));
        }
    }

    /// <summary>Returns the names of the running nodes that lists connect with this node.</summary>
    public string[] FindListedMembers()
    {
        using (_lock.Enter())
        {
            return [.. FindConnectedNames().Where(name => _registered.GetValueOrDefault(name) is { IsLive: true })];
        }
    }

    private HashSet<string> FindConnectedNames()
    {
        List<string[]> cliques =
            [.. _lists.Select(list => (string[])[list.Key, .. list.Value.DefaultIfEmpty(Unnamed)])];
        HashSet<string> connected = [self];
        int count;
        do
        {
            count = connected.Count;
            foreach (string[] names in cliques.Where(connected.Overlaps)) connected.UnionWith(names);
        }
        while (connected.Count > count);

        return connected;
    }
}
