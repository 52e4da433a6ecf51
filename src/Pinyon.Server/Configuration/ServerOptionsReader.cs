using System.Collections.Immutable;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;
using static Pinyon.Server.Configuration.Sources.SettingReader;

namespace Pinyon.Server.Configuration;

/// <summary>Reads the configuration of a node from all its sources.</summary>
/// <remarks>
/// A setting is taken from the first of these that gives it: the command line, the environment, the file of
/// <c>--config</c>, appsettings.json in the working directory, the default. A value that a stronger source hides is
/// not parsed, but every key of every source has to be a setting. Reading goes on after a fault, so that one start
/// reports all of them.
/// </remarks>
internal sealed class ServerOptionsReader
{
    private readonly ConfigurationInput _input;
    private readonly List<string> _faults;
    private readonly List<string> _warnings = [];
    private readonly SettingReader _settings;
    private readonly Aliases _aliases;

    private ServerOptionsReader(ConfigurationInput input, SettingLayer flags, List<string> faults)
    {
        _input = input;
        _faults = faults;
        var environment = SettingLayer.FromEnvironment(input.Environment, faults);
        _settings = new SettingReader([flags, environment, .. Files([flags, environment])], faults);
        _aliases = new Aliases(_settings, input, faults, _warnings);
        _aliases.Translate();
    }

    public static ConfigurationResult Read(ConfigurationInput input)
    {
        var faults = new List<string>();
        var line = CommandLine.Read(input.Arguments, faults);
        if (line.AsksForHelp)
        {
            return ConfigurationResult.Answer(HelpText.Help());
        }

        if (line.AsksForVersion)
        {
            return ConfigurationResult.Answer(HelpText.Version());
        }

        if (line.NewToken is { } token)
        {
            Parsed<GeneratedToken> made = GeneratedToken.Generate(token);
            return made.IsGood
                ? ConfigurationResult.Answer(made.Value.Line) with { Note = made.Value.Note }
                : ConfigurationResult.Refused([$"{CommandLine.NewTokenFlag} {made.Problems[0]}"]);
        }

        if (line.AsksForHealth) return new ServerOptionsReader(input, line.Layer, faults).ReadHealth();

        ServerOptions? options = new ServerOptionsReader(input, line.Layer, faults).ReadOptions();
        return options is null ? ConfigurationResult.Refused(faults) : ConfigurationResult.Ready(options);
    }

    /// <summary>Reads only where the node answers: its ports and its memory are taken.</summary>
    private ConfigurationResult ReadHealth()
    {
        Reading<BindAddress> http = _settings.Read(Settings.Http);
        string scheme = _settings.Read(Settings.HttpCert).IsGood ? "https" : "http";
        return _faults.Count > 0
            ? ConfigurationResult.Refused(_faults)
            : new(null, null, []) { Health = new Uri($"{scheme}://{http.Value.ToHostPort()}/healthz") };
    }

    private IEnumerable<SettingLayer> Files(IReadOnlyList<SettingLayer> stronger)
    {
        Reading<string> named = new SettingReader(stronger, _faults).Read(Settings.Config);
        if (named.IsGood)
        {
            yield return FileLayer.ReadNamed(named, _input.Directory, _faults);
        }

        yield return FileLayer.ReadDefault(_input.Directory, _faults);
    }

    /// <summary>Reads every setting, then checks them against each other.</summary>
    private ServerOptions? ReadOptions()
    {
        Reading<string> name = _settings.Read(Settings.Name, _input.HostName, "the machine's host name");
        Reading<BindAddress> http = _settings.Read(Settings.Http);
        Reading<BindAddress> peer = _settings.Read(Settings.PeerListen);
        Reading<BindAddress> api = _settings.Read(DialectSettings.ApiPort);
        var security = new SecurityReader(_settings, _input.Directory, _faults);
        HttpSecurity httpSecurity = security.ReadHttp();
        var members = new MemberReader(_settings, _input, peer, _faults);
        PeerSecurity peerSecurity = security.ReadPeers();
        Reading<ImmutableArray<GroupSetting>> groups = _settings.Read(Settings.GroupList);
        Reading<bool> demo = _settings.Read(Settings.Demo);
        Reading<long> memory = _settings.Read(
            Settings.Memory, $"{_input.AvailableMemory / 2}", "half of the memory that is left");
        Reading<long> maxInFlight = _settings.Read(Settings.MaxInFlight);

        // What cannot be read is replaced by what fits everything else, so that the rules find other faults only.
        string own = name.Or(members.List?[0].Name ?? "node");
        var options = new ServerOptions
        {
            Name = own,
            Http = http.Or(BindAddress.Harmless),
            ApiPort = api.IsGood ? api.Value : null,
            Dialects = DialectOptions.Read(_settings, ServerGroups.NamesOf(groups.Or([]), demo.Value), _faults),
            IsInteractive = _settings.Read(DialectSettings.Interactive).Value,
            HttpSecurity = httpSecurity,
            Peer = peer.Or(BindAddress.Harmless),
            Members = members.List ?? [members.Alone(own)],
            ExpectedMembers = _aliases.ExpectedMembers,
            Join = members.Join,
            Dns = members.Dns,
            Etcd = security.ReadEtcd(members.Etcd, members.Cluster),
            Cluster = members.Cluster.Value,
            GivenAddress = members.GivenAddress,
            MembersFile = members.File,
            PeerSecurity = peerSecurity,
            Groups = groups.Or([]),
            Policy = DefaultPolicy.Read(_settings, groups, _faults),
            OnlyChecks = _settings.Read(GroupSettings.Check).Value,
            Demo = demo.Value,
            MemoryBytes = memory.Or(_input.AvailableMemory),
            MaxConnections = ReadMaxConnections(groups),
            MaxBodyBytes = _settings.Read(Settings.MaxBody).Value,
            MaxInFlightBytes = memory.IsGood ? maxInFlight.Or(MemoryFit.AlwaysTaken) : MemoryFit.AlwaysTaken,
            RequestTimeout = _settings.Read(Settings.RequestTimeout).Or(TimeSpan.FromSeconds(1)),
            DrainTimeout = _settings.Read(Settings.DrainTimeout).Value,
            MigrationTimeout = _settings.Read(Settings.MigrationTimeout).Value,
            MigrationRate = _settings.Read(Settings.MigrationRate).Or(0),
            LogsJson = _settings.Read(Settings.LogFormat).Value,
            LogLevel = _settings.Read(Settings.LogLevel).Value,
            Otlp = OtlpOptions.Read(_settings, _input.Environment),
            Warnings = _warnings,
            Translation = _aliases.Translation,
            Words = new FlagWords(_settings, members.File is null ? MemberSettings.Static : MemberSettings.MembersFile),
        };
        members.Check(options);
        CheckNode(options);
        CheckListeners(options.OnlyChecks, http, peer, api);
        return _faults.Count > 0 ? null : options;
    }

    /// <summary>Asks the library's rules, which are those of every node.</summary>
    private void CheckNode(ServerOptions options)
    {
        long memory = options.OnlyChecks ? _input.WholeMemory : _input.AvailableMemory;
        var node = new PinyonOptions { AvailableMemory = memory };
        (options with { MembersFile = null }).Describe(node);
        using var groups = new ServerGroups(options, TimeProvider.System);
        foreach (GroupOptions group in groups.All) node.Groups.Add(group);
        _faults.AddRange(PinyonOptionsValidator.FaultsOf(node).Select(fault => fault.TrimEnd('.')));
    }

    /// <summary>Lowers the default to what the limit of open files leaves; refuses a value that is above.</summary>
    private int ReadMaxConnections(Reading<ImmutableArray<GroupSetting>> groups)
    {
        int loads = (int)Math.Min(groups.Or([]).Sum(group => (long)group.MostFiles), _input.MaxDescriptors);
        int fitting = DescriptorFit.ClientConnections(_input.MaxDescriptors, loads);
        string limit = $"the limit of open files (ulimit -n) is {_input.MaxDescriptors}";
        Reading<int> given = _settings.Read(Settings.MaxConnections, fallback: null, "");
        int wanted = given.IsGood ? given.Value : Settings.MaxConnections.Parse(Settings.MaxConnections.Default!).Value;
        if (wanted <= fitting) return wanted;

        if (fitting < 1)
        {
            _faults.Add($"The node has no place for clients: {limit}, and has to be "
                + $"{DescriptorFit.Least(loads)} or more");
        }
        else if (given.IsGood)
        {
            _faults.Add($"{given.Subject} is {wanted}, but {limit}, which leaves {fitting} for clients");
        }

        _warnings.Add($"{Settings.MaxConnections.Flag} is {fitting}, not {wanted}: {limit}.");
        return fitting;
    }

    private void CheckListeners(bool onlyChecks, params Reading<BindAddress>[] all)
    {
        Reading<BindAddress>[] listeners = Array.FindAll(all, listener => listener.IsGood);
        foreach ((int i, (string subject, _, BindAddress address)) in listeners.Index())
        {
            if (Array.Find(listeners[..i], other => other.Value.CollidesWith(address)) is { IsGood: true } first)
            {
                _faults.Add($"{first.Subject} and {subject} both take port {address.Port}; give each its own");
            }
            else if (!onlyChecks && _input.Probe(address) is { } problem)   // --check may run beside a node
            {
                _faults.Add($"{subject} {problem}");
            }
        }
    }
}
