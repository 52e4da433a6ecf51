using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;
using static Pinyon.Server.Configuration.Sources.SettingReader;

namespace Pinyon.Server.Configuration;

/// <summary>Reads where the members come from, and where they reach this node.</summary>
internal sealed class MemberReader
{
    private readonly List<string> _faults;
    private readonly BindAddress _peer;
    private readonly Reading<ImmutableArray<HostPort>> _join;
    private readonly Reading<HostPort> _dns;
    private readonly Reading<int> _weight;
    private readonly Reading<ImmutableArray<Member>> _list;
    private readonly Reading<HostPort> _advertise;

    public MemberReader(
        SettingReader settings, ConfigurationInput input, Reading<BindAddress> peer, List<string> faults)
    {
        _faults = faults;
        _peer = peer.Or(BindAddress.Harmless);
        _join = settings.Read(MemberSettings.Join);
        _dns = settings.Read(MemberSettings.Dns);
        Etcd = settings.Read(MemberSettings.Etcd);
        Cluster = settings.Read(MemberSettings.ClusterName);
        _weight = settings.Read(MemberSettings.Weight);
        _list = settings.Read(MemberSettings.Static);
        if (settings.Read(MemberSettings.MembersFile) is { IsGood: true } file)
        {
            File = Path.GetFullPath(Path.Combine(input.Directory, file.Value));
            _list = ReadList(file.Subject, File);
        }

        // A node that listens on every address and has only one, as in a container, is reached there.
        BindAddress? only = !_list.IsGood && _peer.IsEveryAddress ? _peer.AtOnlyOneOf(input.OwnAddresses()) : null;
        _advertise = settings.Read(MemberSettings.Advertise, only?.ToString(), "the machine's only address");
    }

    public Reading<ImmutableArray<Uri>> Etcd { get; }

    public Reading<string> Cluster { get; }

    public string? File { get; }

    public ImmutableArray<Member>? List => _list.IsGood ? _list.Value : null;

    public ImmutableArray<HostPort>? Join => _list.IsGood ? null : _join.Or([]);

    public HostPort? Dns => _dns.IsGood ? _dns.Value : null;

    public HostPort? GivenAddress =>
        _advertise.IsGood && !MemberAddresses.IsEveryAddress(_advertise.Value) ? _advertise.Value : null;

    /// <summary>This node as a member, where no list describes it.</summary>
    public Member Alone(string name) => new(name, $"{GivenAddress ?? _peer.ToHostPort()}", _weight.Or(1));

    /// <summary>Checks these settings against each other.</summary>
    public void Check(ServerOptions options)
    {
        CheckSources(
            (_join.IsGood, _join.Subject, true), (_dns.IsGood, _dns.Subject, false),
            (Etcd.IsGood, Etcd.Subject, true), (_list.IsGood, _list.Subject, false));
        if (_advertise is not (string subject, true, HostPort address)) return;
        if (GivenAddress is null)
        {
            _faults.Add($"{subject} is {address}, an address that no other member can connect to; "
                + "name the host at which they reach this node");
        }
        else if (options.Advertise is { } own && !MemberAddresses.AreSame(address, own))
        {
            _faults.Add($"{subject} is {address}, but {_list.Subject} puts this node, '{options.Name}', "
                + $"at {own}; the two have to agree");
        }
    }

    private void CheckSources(params ReadOnlySpan<(bool IsGiven, string Subject, bool HasWeights)> sources)
    {
        string? first = null;
        foreach ((bool isGiven, string subject, bool hasWeights) in sources)
        {
            if (!isGiven) continue;
            if (first is not null) _faults.Add($"{first} and {subject} both say who the members are; give one of them");
            if (_weight.IsGood && !hasWeights) _faults.Add($"{_weight.Subject} is unknown to the others by {subject}");
            first ??= subject;
        }
    }

    private Reading<ImmutableArray<Member>> ReadList(string subject, string path)
    {
        if (_list.IsGood) _faults.Add($"{_list.Subject} and {subject} both list the members; give one of them");

        Parsed<ImmutableArray<Member>> read = MemberFile.Read(path);
        _faults.AddRange(read.Problems.Select(problem => $"{subject} {problem}"));
        return new Reading<ImmutableArray<Member>>(subject, read.IsGood, read.Value);
    }
}
