namespace Pinyon.Membership.Polling;

/// <summary>
/// Records which addresses are listed, which member has replied at each address, and which addresses need a probe.
/// This class is thread-safe.
/// </summary>
/// <remarks>
/// An address is unlisted if the latest list did not contain it. A listed address keeps its member when a probe fails.
/// An unlisted address keeps its member only for as long as the member replies.
/// </remarks>
/// <param name="self">This node, with its run ID.</param>
internal sealed class AddressTable(Member self)
{
    /// <summary>The maximum number of unlisted addresses that this node takes from other nodes.</summary>
    public const int MaxUnlistedAddresses = 128;

    /// <summary>The maximum number of <see cref="KnownAddresses"/>, which must fit into one hello message.</summary>
    private const int MaxKnownAddresses = 512;

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<HostPort, Member> _members = [];
    private HashSet<HostPort> _listed = [];

    /// <summary>The addresses in the latest reply from each address of a member.</summary>
    private readonly Dictionary<HostPort, IReadOnlyList<HostPort>> _reports = [];

    /// <summary>The nodes that have introduced themselves, if <see cref="RequiresIntroductions"/> is set.</summary>
    private readonly HashSet<(string Name, HostPort Address)> _senders = [];

    /// <summary>The addresses that the next poll must probe because of an introduction.</summary>
    private HashSet<HostPort> _introduced = [];

    /// <summary>The addresses that the running poll probes because of an introduction.</summary>
    private HashSet<HostPort> _introducedEarlier = [];

    /// <summary>Whether a node that replies is a member only once it has also reached this node's peer port.</summary>
    public bool RequiresIntroductions { get; set; }

    /// <summary>The addresses of the nodes that lack only their introduction to be members.</summary>
    public HostPort[] OneWayAddresses
    {
        get
        {
            using (_lock.Enter()) return [.. _members.Values.Where(LacksIntroduction).Select(member => member.Address)];
        }
    }

    /// <summary>The other members, one for each name. Those at unlisted addresses are suspect.</summary>
    public Member[] OtherMembers
    {
        get
        {
            // Prefer a listed address, and then the older process, which keeps the name in a name conflict. The stable
            // order prevents a member with two addresses from alternating between them. Clear the run IDs, because a
            // member can restart at its address before the next probe.
            using (_lock.Enter())
            {
                return [.. _members.Values
                    .Where(member => member.Name != self.Name && !LacksIntroduction(member))
                    .OrderByDescending(member => _listed.Contains(member.Address))
                    .ThenBy(member => member.RunId)
                    .ThenByDescending(member => member.Address.Host, StringComparer.Ordinal)
                    .DistinctBy(member => member.Name, StringComparer.Ordinal)
                    .Select(member => member with
                    {
                        RunId = 0,
                        State = _listed.Contains(member.Address) ? MemberState.Alive : MemberState.Suspect,
                    })];
            }
        }
    }

    /// <summary>The listed addresses at which no member has replied yet.</summary>
    public HostPort[] SilentAddresses
    {
        get
        {
            // Ignore the addresses of one IP version if all those of the other have replied, because a name often has
            // addresses of both versions while the members listen on only one.
            using (_lock.Enter())
            {
                bool isComplete = _listed.GroupBy(IsIPv6).Any(addresses => addresses.All(_members.ContainsKey));
                return isComplete ? [] : [.. _listed.Except(_members.Keys)];
            }
        }
    }

    /// <summary>
    /// The addresses of the members, and of introduced nodes that have not been probed yet. Listed addresses are
    /// included, because another node's DNS response may be newer or older than this node's.
    /// </summary>
    public HostPort[] KnownAddresses
    {
        get
        {
            using (_lock.Enter())
            {
                IEnumerable<HostPort> listed = _members.Keys.Where(_listed.Contains);
                return [.. FindUnlisted().Take(MaxUnlistedAddresses).Concat(listed).Take(MaxKnownAddresses)];
            }
        }
    }

    /// <summary>The addresses that the members knew when they last replied.</summary>
    public HostPort[] ReportedAddresses
    {
        get
        {
            using (_lock.Enter()) return [.. _reports.Values.SelectMany(addresses => addresses).Distinct()];
        }
    }

    /// <summary>Returns whether a member has this node's name, and has started before this node.</summary>
    public bool IsOlderNamesake(Member member) =>
        member.Name == self.Name && member.RunId != 0 && member.RunId < self.RunId;

    /// <summary>Returns the older node that has this node's name and a listed address, or null.</summary>
    public Member? FindOlderNamesake()
    {
        using (_lock.Enter())
        {
            return _members.Values.FirstOrDefault(each => IsOlderNamesake(each) && _listed.Contains(each.Address));
        }
    }

    /// <summary>Replaces the listed addresses.</summary>
    public void SetListed(IEnumerable<HostPort> addresses)
    {
        using (_lock.Enter()) _listed = [.. addresses];
    }

    /// <summary>Schedules a probe of a node that has introduced itself, unless its process is already known.</summary>
    /// <returns>True if the next poll has something to do.</returns>
    public bool AddIntroduction(Member sender)
    {
        using (_lock.Enter())
        {
            if (_senders.Count > MaxKnownAddresses) _senders.RemoveWhere(each => !_members.ContainsKey(each.Address));
            bool isFirst = RequiresIntroductions && _senders.Add((sender.Name, sender.Address));
            Member[] namesakes = [.. _members.Values.Where(member => member.Name == sender.Name)];
            if (sender.Name == self.Name || namesakes.Any(member => member.RunId == sender.RunId)) return isFirst;

            // Probe the known addresses too, because a member that has restarted may advertise another address than
            // the listed one.
            _introduced.UnionWith(namesakes.Select(member => member.Address));
            bool hasRoom = _listed.Contains(sender.Address) || FindUnlisted().Count() < MaxUnlistedAddresses;
            if (hasRoom) _introduced.Add(sender.Address);
            return _introduced.Count > 0;
        }
    }

    /// <summary>Starts a poll, and returns the addresses that the poll must probe.</summary>
    public HostPort[] BeginPoll(ProbeScope scope)
    {
        using (_lock.Enter())
        {
            _introducedEarlier = _introduced;
            _introduced = [];

            // An unlisted node repeats its introduction to all members, because a member that has lost contact with the
            // node cannot find it again in the list.
            bool isSelfListed = _listed.Any(address => _members.GetValueOrDefault(address)?.Name == self.Name);
            IEnumerable<HostPort> known = scope switch
            {
                ProbeScope.New => [],
                ProbeScope.Unlisted when isSelfListed => _members.Keys.Except(_listed),
                _ => _members.Keys,
            };
            return [.. _listed.Except(_members.Keys).Union(_introducedEarlier).Union(known).Union(OneWayAddresses)];
        }
    }

    /// <summary>Ends a poll, and forgets the introduced nodes that have not replied to it.</summary>
    public void EndPoll()
    {
        using (_lock.Enter()) _introducedEarlier = [];
    }

    /// <summary>Returns those of the addresses that are unknown, as far as the table has room for them.</summary>
    public HostPort[] SelectUnknown(IEnumerable<HostPort> addresses)
    {
        using (_lock.Enter())
        {
            int room = MaxUnlistedAddresses - _members.Keys.Except(_listed).Count();
            return [.. addresses.Except(_members.Keys).Where(address => address != self.Address).Take(room)];
        }
    }

    /// <summary>
    /// Returns the addresses at which a member was known before it replied at a new address, or none if its address is
    /// not new.
    /// </summary>
    public HostPort[] GetOldAddresses(Member member)
    {
        using (_lock.Enter()) return IsKnownAtItsAddress(member) ? [] : [.. FindAddresses(member.Name)];
    }

    /// <summary>Records the result of a probe.</summary>
    /// <param name="address">The probed address.</param>
    /// <param name="reply">The reply, or null if there was none.</param>
    public void Record(HostPort address, IntroductionReply? reply)
    {
        using (_lock.Enter())
        {
            bool isListed = _listed.Contains(address);
            if (reply is not null && (isListed || MayBeUnlistedMember(reply))) _members[address] = reply.Member;
            else if (!isListed) _members.Remove(address);

            if (!_members.ContainsKey(address)) _reports.Remove(address);
            else if (reply?.KnownAddresses is { } known) _reports[address] = known;
        }
    }

    /// <summary>Forgets the member at an address.</summary>
    public void Remove(HostPort address)
    {
        using (_lock.Enter())
        {
            _members.Remove(address);
            _reports.Remove(address);
        }
    }

    private static bool IsIPv6(HostPort address) => address.Host.Contains(':', StringComparison.Ordinal);

    // Without a DNS record, a new member must have accepted this node's introduction, which shows that both use related
    // DNS names. It must also not displace a running member that has the same name.
    private bool MayBeUnlistedMember(IntroductionReply reply)
    {
        if (reply.Member.Name == self.Name) return false;
        if (IsKnownAtItsAddress(reply.Member)) return true;
        return reply.KnownAddresses is not null && !FindAddresses(reply.Member.Name).Any();
    }

    private bool LacksIntroduction(Member member) =>
        RequiresIntroductions && member.Name != self.Name && !_senders.Contains((member.Name, member.Address));

    private bool IsKnownAtItsAddress(Member member) => _members.GetValueOrDefault(member.Address)?.Name == member.Name;

    private IEnumerable<HostPort> FindAddresses(string name) =>
        _members.Values.Where(member => member.Name == name).Select(member => member.Address);

    private IEnumerable<HostPort> FindUnlisted() =>
        _members.Keys.Concat(_introducedEarlier).Concat(_introduced).Except(_listed);
}

/// <summary>Selects the addresses that one poll of <see cref="PollingMembership"/> probes.</summary>
internal enum ProbeScope
{
    /// <summary>The listed addresses at which no member has replied yet, and those of newly introduced nodes.</summary>
    New,

    /// <summary>The new addresses, and those of the members that are not listed.</summary>
    Unlisted,

    /// <summary>All addresses.</summary>
    All,
}
