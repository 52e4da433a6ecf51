using System.Collections.Immutable;
using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;
using Pinyon.Etcd;
using Pinyon.KeyEvents;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Loaders;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Server.Configuration;

/// <summary>Reads and validates the server's configuration, and collects all errors.</summary>
/// <remarks>
/// <see cref="PinyonOptionsBinder"/> and <see cref="PinyonOptionsValidator"/> handle the settings that also exist for a
/// node that is embedded in an application. This class adds the server's own settings, its defaults and its stricter
/// limits.
/// </remarks>
internal sealed class ServerOptionsReader
{
    private const EvictionPolicyKind Midpoint = EvictionPolicyKind.MidpointLru;
    private const double DemoCapacityShare = 0.1;

    private readonly ConfigurationInput _input;
    private readonly PinyonOptions _node;
    private readonly List<string> _errors;
    private readonly List<string> _warnings = [];
    private readonly List<ConfiguredGroup> _groups = [];
    private readonly SettingSources _settings;
    private readonly CompatibilityFlags _compatibility;

    private ServerOptionsReader(ConfigurationInput input, ILookup<string, string?> flags, List<string> errors)
    {
        _input = input;

        // Turn off the startup check that the other members have all of this node's cache groups. During a rolling
        // update that adds a group, this node may be the first to have it.
        _node = new PinyonOptions();
        _errors = _node.ConfigurationErrors;
        _errors.AddRange(errors);
        _settings = new SettingSources(flags, input, _errors);
        input.NamedFiles.Add(_settings.Files);
        _compatibility = new CompatibilityFlags(_settings, input, _errors, _warnings);
        _compatibility.Translate();
        _node.Etcd = new EtcdDiscoveryOptions([]) { Peers = _compatibility.ExpectedMembers };
    }

    public static ConfigurationResult Read(ConfigurationInput input)
    {
        List<string> errors = [];
        ILookup<string, string?> flags = CommandLine.Parse(input.Arguments, errors);
        if (flags.Contains(CommandLine.HelpAll)) return new() { Text = HelpText.GetFullHelp() };
        if (flags.Contains(CommandLine.Help)) return new() { Text = HelpText.GetShortHelp() };
        if (flags.Contains(CommandLine.Version)) return new() { Text = HelpText.GetVersion() };
        if (flags.Contains(CommandLine.NewToken))
        {
            Parsed<GeneratedToken> token = GeneratedToken.Generate(string.Join(' ', flags[CommandLine.NewToken]));
            return token.IsValid
                ? new() { Text = token.Value.Line, Note = token.Value.Note }
                : new() { Errors = [$"{CommandLine.NewToken} {token.Errors[0]}."] };
        }

        if (flags.Contains("--peer-secret"))
        {
            errors.Add("--peer-secret is not allowed on the command line, which other users can see; set the "
                + "environment variable PINYON__PEER_SECRET, or use --peer-secret-file.");
        }

        if (flags.Contains(CommandLine.LocalCluster))
        {
            var plan = new LocalClusterPlan(flags, input, errors);
            return errors.Count > 0 ? new() { Errors = [.. errors] } : new() { LocalCluster = plan };
        }

        var reader = new ServerOptionsReader(input, flags, errors);
        ConfigurationResult result = flags.Contains(CommandLine.Health)
            ? new() { Health = reader.ReadHealthUrl() }
            : new() { Options = reader.ReadOptions(reader._settings.Read("--check", Switch)) };
        return reader._errors.Count > 0 ? new() { Errors = [.. reader._errors.Distinct()] } : result;
    }

    /// <summary>
    /// Reads the files of a running node again. As with <c>--check</c>, the ports and the memory that the node itself
    /// uses are no error, and nothing is written.
    /// </summary>
    public static ConfigurationResult ReadAgain(ConfigurationInput input)
    {
        List<string> errors = [];
        ILookup<string, string?> flags = CommandLine.Parse(input.Arguments, errors);
        var reader = new ServerOptionsReader(input, flags, errors);
        ServerOptions options = reader.ReadOptions(isCheckOnly: true);
        if (reader._errors.Count > 0) return new() { Errors = [.. reader._errors.Distinct()] };
        return new() { Options = options };
    }

    /// <summary>
    /// Returns the URL that <c>--health</c> requests from the node that is already running. The other settings are not
    /// validated, because that node's ports would be reported as in use.
    /// </summary>
    private Uri? ReadHealthUrl()
    {
        string scheme = _settings.IsGiven("--http-cert") ? "https" : "http";
        return ReadEndpoint("--http") is { } http ? new Uri($"{scheme}://{http.ToHostPort()}/healthz") : null;
    }

    private ServerOptions ReadOptions(bool isCheckOnly)
    {
        // 1. Bind the settings that a node embedded in an application also has (PinyonOptions), after applying the
        //    server's defaults and limits to them.
        SetMachineDefaults();
        string? membersFile = ReadMembers();
        ValidateNames();
        ResolveKeyFiles(isCheckOnly);
        PinyonOptionsBinder.Bind(_settings.Reader, _node, (reader, group) =>
        {
            ApplyGroupDefaults(group);
            group.UseHashTags = DatabaseNames.IsNumbered(group.Name);
            _groups.Add(new ConfiguredGroup(reader, group, _input));
        });
        AddBuiltInGroups();
        _settings.RejectMisspelledGroups(
            _settings.Read("--demo", Switch) ? DatabaseNames.All.Add(DemoScoresLoader.GroupName) : DatabaseNames.All);
        ProtectPeerPort();
        _node.ClientGroupDefaults = CreateClientGroupDefaults();
        ValidateMidpointSettings();
        ApplyMemoryPlan();

        // 2. Read the server's own settings.
        var options = new ServerOptions
        {
            Input = _input,
            Files = _settings.Files,
            SettingTexts = Settings.All.Where(setting => setting.Flag is not ("--groups" or "--check"))
                .ToDictionary(setting => setting.Flag, _settings.GetGivenText, StringComparer.Ordinal),
            Node = _node,
            Groups = _groups,
            MembersFile = membersFile,
            ExpectedMembers = _compatibility.ExpectedMembers,
            Http = ReadEndpoint("--http").GetValueOrDefault(),
            Grpc = ReadEndpoint("--grpc"),
            Resp = ReadEndpoint("--resp"),
            KeyspaceEvents = ReadKeyspaceEvents(),
            RunsScripts = _settings.Read("--scripts", Switch),
            RespCluster = ReadEndpoint("--resp-cluster"),
            RespClusterAdvertise = ReadRespClusterAdvertise(),
            RefusesPublicPeers = _compatibility.ImpliesInsecurePeers && !_settings.Read("--allow-public", Switch),
            UsesGrpcWithPeers = _settings.Read("--peer-transport", text => OneOf(text, "tcp", "grpc")) is "grpc",
            ApiPort = ReadEndpoint("--api-port"),
            CompatibilityApis =
                CompatibilityApiOptions.Read(_settings, [.. _node.Groups.Select(group => group.Name)], _errors),
            HttpSecurity = ReadHttpSecurity(),
            IsInteractive = _settings.Read("--interactive", Switch),
            IsCheckOnly = isCheckOnly,
            MaxConnections = ReadMaxConnections(),
            MaxBodyBytes =
                _settings.IsGiven("--max-body") ? _settings.Read("--max-body", Size) : _node.MemoryPlan.MaxBodyBytes,
            DrainTimeout = _settings.Read("--drain-timeout", Duration),
            LogsJson = _settings.Read("--log-format", text => OneOf(text, "text", "json")) is "json",
            LogLevel = _settings.Read("--log-level", ParseLogLevel),
            Otlp = OtlpOptions.Read(_settings, _input.Environment, _errors),
            Warnings = _warnings,
            Translation = _compatibility.Translation,
        };
        AddPortsToMemoryPlan(options);

        // 3. Validate the settings together. With --check, use the total instead of the free memory and do not
        //    try to bind the ports, because a running node may already be using both.
        _node.AvailableMemory = isCheckOnly ? _input.TotalMemory : _input.AvailableMemory;
        _node.DescribeOption = DescribeOption;
        _errors.AddRange(PinyonOptionsValidator.FindErrors(_node));
        ValidateListeners(probe: !isCheckOnly);
        if (options.RefusesPublicPeers) RequirePrivateAddress();
        if (options.RespCluster is not null) RequireHashTags();
        WarnAboutMemory(options);
        return options;
    }

    private void SetMachineDefaults()
    {
        _settings.SetDefault("--name", _input.HostName, "the machine's host name");
        long entryBytes = MemoryPlan.GetServerEntryBytes(_input.MemoryLimitBytes, _input.AvailableMemory);
        _settings.SetDefault("--memory", $"{entryBytes}", "half of the available memory");
        if (_settings.IsGiven("--static", "--members-file")) return;
        if (ReadEndpoint("--peer-listen") is { Port: 0 }) _node.MachineAddresses = _input.OwnAddresses;
        if (ReadEndpoint("--peer-listen") is { IsWildcard: true, Port: > 0 } peer
            && OwnAddress.FindSingle(_input.OwnAddresses(), peer.Address.AddressFamily) is { } only)
        {
            _settings.SetDefault("--advertise", $"{peer with { Address = only }}", "the machine's only address");
        }
    }

    /// <summary>Derives the node's default limits from the memory that <c>--memory</c> and the groups leave.</summary>
    private void ApplyMemoryPlan()
    {
        long limit = _input.MemoryLimitBytes;
        int groups = _node.Groups.Count;
        long defaultBytes = MemoryPlan.GetServerEntryBytes(limit, _input.AvailableMemory, groups);
        if (!_settings.IsGiven("--memory")) _node.MemoryBytes = Math.Min(_node.MemoryBytes, defaultBytes);
        var plan = MemoryPlan.ForServer(limit, _node.MemoryBytes, groups);
        if (groups > plan.MaxGroups)
        {
            string remedy = _node.MemoryBytes > defaultBytes ? "lower --memory, " : "";
            _errors.Add($"{groups} groups do not fit the memory limit of {Quantity.FormatSize(limit)}, because each "
                + $"takes {Quantity.FormatSize(MemoryPlan.BytesPerGroup)} beside its entries. "
                + $"Use fewer groups, {remedy}or give the process more memory.");
        }

        _node.MemoryPlan = plan with { HasClientTls = _settings.IsGiven("--http-cert") };
        if (!_settings.IsGiven("--max-in-flight")) _node.MaxInFlightBytes = plan.MessageBytes;
        foreach (ConfiguredGroup group in _groups) group.LimitDefaultValueSize(plan);
    }

    /// <summary>Tells the node how many requests the client ports admit, which limits the waiters for leases.</summary>
    private void AddPortsToMemoryPlan(ServerOptions options)
    {
        MemoryPlan plan = _node.MemoryPlan;
        int requests = options.Grpc is null ? options.MaxConnections : Math.Min(options.MaxConnections, plan.GrpcCalls);
        _node.MemoryPlan = plan with { AdmittedRequests = requests, HasGrpcPort = options.Grpc is not null };
    }

    /// <summary>Adds a warning for each size setting with which the process can run out of memory.</summary>
    private void WarnAboutMemory(ServerOptions options)
    {
        MemoryPlan plan = _node.MemoryPlan;
        WarnIf(plan.IsOvercommitted, "--memory", plan.EntryBytes);
        WarnIf(options.MaxBodyBytes > plan.WorkingBytes / 2, "--max-body", options.MaxBodyBytes);
        WarnIf(_node.MaxInFlightBytes > plan.WorkingBytes / 2, "--max-in-flight", _node.MaxInFlightBytes);

        void WarnIf(bool isTooHigh, string flag, long bytes)
        {
            if (!isTooHigh) return;
            _warnings.Add($"{flag} is {Quantity.FormatSize(bytes)}, which is too much for the memory limit of "
                + $"{Quantity.FormatSize(plan.LimitBytes)}. Lower it, or give the process more memory.");
        }
    }

    /// <summary>
    /// Validates the member list of <c>--static</c>. If <c>--members-file</c> is given, reads that file and adds its
    /// members to the node's options.
    /// </summary>
    /// <returns>The full path of the members file, or null.</returns>
    private string? ReadMembers()
    {
        _settings.Reader.FlattenList(nameof(PinyonOptions.Members), isMap: true);
        bool hasList = _settings.TryRead("--static", StaticList.Parse, out _);
        if (ReadPath("--members-file") is not { } path) return null;

        string subject = _settings.Describe("--members-file");
        if (hasList) _errors.Add($"{_settings.Describe("--static")} and {subject} both list the members; use one.");
        Parsed<ImmutableArray<Member>> file = MemberFile.Read(path);
        _errors.AddRange(file.Errors.Select(error => $"{subject} {error}."));
        if (!file.IsValid) _node.HasConfigurationError = key => key is nameof(PinyonOptions.Members);
        foreach (Member member in file.IsValid ? file.Value : []) _node.Members.Add(member);
        return path;
    }

    /// <summary>Applies the server's stricter rules for names. The binder then skips an invalid name.</summary>
    private void ValidateNames()
    {
        _settings.Read("--name", StaticList.ParseName);
        _settings.Read("--cluster", text =>
        {
            bool isValid = text.Length <= 64 && !string.IsNullOrWhiteSpace(text) && !text.Contains('/');
            return Check(text, isValid, text, "1 to 64 characters without a slash");
        });
    }

    /// <summary>
    /// Replaces the names of secret, certificate and key files with full paths, and checks that each is a readable
    /// regular file. Without this check, loading the file later would block forever if it is a named pipe.
    /// </summary>
    private void ResolveKeyFiles(bool isCheckOnly)
    {
        if (_settings.Read("--generate-secret", Switch))
        {
            string subject = _settings.Describe("--generate-secret");
            string? secret = ReadPath("--peer-secret-file");
            if (secret is null)
            {
                _errors.Add($"{subject} needs --peer-secret-file too.");
            }
            else if (!isCheckOnly && SecretFileGenerator.WriteIfMissing(secret) is { } error)
            {
                _errors.Add($"{subject} cannot write the secret: {error}.");
                _settings.Find("--peer-secret-file")!.IsInvalid = true;
            }
        }

        string[] flags =
            ["--peer-secret-file", "--peer-cert", "--peer-key", "--peer-ca", "--etcd-ca", "--etcd-cert", "--etcd-key"];
        foreach (string flag in flags)
        {
            if (ReadPath(flag) is not { } path) continue;
            SettingNode node = _settings.Find(flag)!;
            node.Value = path;
            Parsed<byte[]> content = SmallFile.Read(path);
            if (!content.IsValid) _settings.Reader.Reject(node, $"names {path}, which {content.Errors[0]}");
        }
    }

    private void ApplyGroupDefaults(GroupOptions group)
    {
        // If --eviction is invalid, continue with midpoint-lru. Its error has been reported, and with any other policy
        // the --midpoint-* flags would cause further, misleading errors.
        group.Eviction = _settings.Read("--eviction", EvictionPolicy, Midpoint);
        group.EvictionScope = _settings.Read("--eviction-scope", EnumName<EvictionScope>);
        group.Placement = _settings.Read("--placement", EnumName<GroupPlacement>);
        group.MidpointOldPercent = _settings.Read("--midpoint-old-percent", Percent, group.MidpointOldPercent);
        group.MidpointOldTime = _settings.Read("--midpoint-old-time", Duration, group.MidpointOldTime);

        // The Python cache, which --address selects, has a --replicas flag with another meaning.
        if (_settings.IsGiven("--replicas") && !_settings.IsGiven("--address"))
        {
            group.ReplicaCount = _settings.Read("--replicas", ParseReplicaCount);
        }
        else if (_compatibility.ImitatesCache)
        {
            group.ReplicaCount = 0;
        }
    }

    private GroupOptions CreateClientGroupDefaults()
    {
        var defaults = new GroupOptions { Name = PinyonNodeOptions.DefaultGroup };
        ApplyGroupDefaults(defaults);

        // Clients cannot know that --eviction-scope protects their entries, so their groups follow the group default,
        // as the Redis databases do.
        if (defaults.NeedsReplicaCount) defaults.ReplicaCount = _node.GetOrAddGroup(defaults.Name).ReplicaCount;
        return defaults;
    }

    private static Parsed<int> ParseReplicaCount(string text)
    {
        Parsed<int> count = WholeNumber(text);
        bool isValid = count is { IsValid: true, Value: <= GroupOptions.MaxReplicaCount };
        return Check(text, isValid, count.Value, $"a number from 0 to {GroupOptions.MaxReplicaCount}");
    }

    private static Parsed<LogLevel> ParseLogLevel(string text) => text.ToLowerInvariant() switch
    {
        "info" => Parsed<LogLevel>.Valid(LogLevel.Information),
        "warn" => Parsed<LogLevel>.Valid(LogLevel.Warning),
        _ => EnumName<LogLevel>(text),
    };

    /// <summary>
    /// Keeps the peer port closed if clients need tokens but members need no credentials, because any local process
    /// could otherwise join and serve the data. Reports an error instead if the node needs that port.
    /// </summary>
    private void ProtectPeerPort()
    {
        if (!_settings.HasTokensWithoutPeerSecurity) return;

        // PinyonOptionsValidator reports an unprotected peer port on a network address.
        if (_node.PeerEndpoint is not { } peer || !IPAddress.IsLoopback(peer.Address)) return;

        bool needsPeerPort = _compatibility.Translation is not null || _node.MinMembers > 1 || _settings.IsGiven(
            "--peer-listen", "--advertise", "--join", "--dns", "--etcd", "--static", "--members-file");
        if (needsPeerPort)
        {
            _errors.Add($"{_settings.Describe("--tokens")} does not protect the peer port, where non-members could "
                + "read and write all entries; give all members --peer-secret-file. Nodes with and without a secret "
                + "cannot connect, so to replace running members that have none one at a time, use --insecure-peers.");
            return;
        }

        _node.PeerEndpoint = null;
        _node.JoinLocal = false;
    }

    /// <summary>Reports an error if members that refuse public peers would refuse this node.</summary>
    private void RequirePrivateAddress()
    {
        IPAddress? advertised = MemberAddresses.ParseIPAddress(_node.AdvertisedEndpoint?.Host ?? "");
        if (Array.Find([_node.PeerEndpoint?.Address, advertised], PublicClientDetector.IsPublic) is not { } own) return;
        _errors.Add($"This node's address {own} is public, so anyone could join it and read and write all entries; "
            + "use a private address, --peer-secret-file, or --allow-public if a firewall protects the node.");
    }

    /// <summary>Adds the default group and the demo group, unless the configuration already defines them.</summary>
    private void AddBuiltInGroups()
    {
        if (!IsConfigured(PinyonNodeOptions.DefaultGroup))
        {
            _node.Groups.Insert(0, new GroupOptions { Name = PinyonNodeOptions.DefaultGroup });
            ApplyGroupDefaults(_node.Groups[0]);
        }

        if (!_settings.Read("--demo", Switch)) return;
        GroupOptions demo = _node.GetOrAddGroup(DemoScoresLoader.GroupName);
        if (demo.Loader is null)
        {
            // The scores never change, and the caches that they come from keep them.
            demo.Loader = DemoScoresLoader.LoadAsync;
            demo.TimeToLive ??= Timeout.InfiniteTimeSpan;
        }

        if (IsConfigured(demo.Name)) return;
        demo.CapacityShare = DemoCapacityShare;
        ApplyGroupDefaults(demo);
        if (demo.NeedsReplicaCount) demo.ReplicaCount = 0;

        bool IsConfigured(string name) => _groups.Exists(group => group.Options.Name == name);
    }

    /// <summary>
    /// Reports an error for each setting of the midpoint-lru eviction policy that would have no effect because another
    /// policy is selected.
    /// </summary>
    private void ValidateMidpointSettings()
    {
        bool isMidpointUsed = _settings.Read("--eviction", EvictionPolicy, Midpoint) == Midpoint
            || _node.Groups.Any(group => group.Eviction == Midpoint);
        foreach (string flag in (string[])["--midpoint-old-percent", "--midpoint-old-time"])
        {
            if (!isMidpointUsed && _settings.IsGiven(flag) && _settings.Find(flag) is { IsInvalid: false } node)
            {
                _errors.Add($"{node.Subject} needs --eviction midpoint-lru.");
            }

            _errors.AddRange(_groups.Where(group => group.Options.Eviction != Midpoint)
                .Select(group => group.Reader.Find(Settings.Get(flag).Key))
                .OfType<SettingNode>()
                .Select(option => $"{option.Subject} needs eviction=midpoint-lru."));
        }
    }

    private HostPort? ReadRespClusterAdvertise()
    {
        const string Flag = "--resp-cluster-advertise";
        if (!_settings.TryRead(Flag, Address, out HostPort address)) return null;
        if (!_settings.IsGiven("--resp-cluster")) _errors.Add($"{_settings.Describe(Flag)} needs --resp-cluster too.");
        return address;
    }

    /// <summary>Reports an error if the default group assigns keys to other slots than Redis Cluster does.</summary>
    private void RequireHashTags()
    {
        GroupOptions? database = _node.Groups.FirstOrDefault(group => group.Name is PinyonNodeOptions.DefaultGroup);
        if (database?.Placement is GroupPlacement.SingleOwner)
        {
            _errors.Add($"{_settings.Describe("--resp-cluster")} needs the group default to be sharded. Remove "
                + "placement=single-owner, or connect clients to --resp.");
            return;
        }

        if (database is { UseHashTags: true }) return;
        _errors.Add($"{_settings.Describe("--resp-cluster")} needs hash tags in the group default, because Redis "
            + "Cluster clients compute slots with them. Set --groups 'default;hash-tags=on' on every member.");
    }

    private HttpSecurity ReadHttpSecurity()
    {
        string? certificate = ReadPath("--http-cert");
        string? key = ReadPath("--http-key");
        string? tokens = ReadPath("--tokens");
        HttpCertificateFiles? files = certificate is null || key is null ? null : new(certificate, key);
        ILogger logger = NullLogger.Instance;
        TimeProvider time = TimeProvider.System;
        if (files is not null) TryLoad("--http-cert", () => new HttpsCertificateProvider(files, logger, time));
        else if (certificate is not null) _errors.Add($"{_settings.Describe("--http-cert")} needs --http-key too.");
        else if (key is not null) _errors.Add($"{_settings.Describe("--http-key")} needs --http-cert too.");
        TryLoad("--tokens", LoadTokens);
        bool allowsAnonymousLeave = _settings.Read("--allow-leave", Switch);
        if (tokens is not null) WarnAboutTokenSettings(allowsAnonymousLeave);
        return new HttpSecurity(files, tokens, ReadAllowedHosts(), tokens is not null || allowsAnonymousLeave)
        {
            RefusesPublicClients = !_settings.Read("--allow-public", Switch) && tokens is null,
            IgnoresForwardedHeaders = _settings.Read("--ignore-forwarded", Switch),
        };

        TokenAuthenticator LoadTokens()
        {
            var access = new TokenAuthenticator(tokens, [.. _node.Groups.Select(group => group.Name)], logger, time);
            if (access.UnknownGroupsWarning is { } warning) _warnings.Add(warning);
            return access;
        }

        void TryLoad(string flag, Func<IDisposable> load)
        {
            try
            {
                load().Dispose();
            }
            catch (InvalidDataException exception)
            {
                _errors.Add($"{_settings.Describe(flag)} cannot be used: {exception.Message.TrimEnd('.')}.");
            }
        }
    }

    private void WarnAboutTokenSettings(bool allowsAnonymousLeave)
    {
        if (_node is { AuthenticatesPeers: false, PeerEndpoint: not null })
        {
            _warnings.Add("--tokens does not protect the peer port: any process that can reach it can join the cluster "
                + "and read and write all entries. Give all members --peer-secret-file or --peer-cert.");
        }

        if (allowsAnonymousLeave)
        {
            _warnings.Add("--allow-leave has no effect with --tokens: stopping a node needs an admin token.");
        }
    }

    private ImmutableArray<string> ReadAllowedHosts()
    {
        _settings.Reader.FlattenList(Settings.Get("--allowed-hosts").Key);
        return _settings.Read("--allowed-hosts", text => ListOf(text, ParsePattern), ImmutableArray<string>.Empty);

        static Parsed<string> ParsePattern(string text) =>
            Check(text, HostFilter.IsValidPattern(text), text, HostFilter.PatternForm);
    }

    /// <summary>
    /// Returns the maximum number of client connections. If the open-file limit is too low for the default of
    /// <c>--max-connections</c>, returns a lower number and adds a warning. If it is too low for a value that the user
    /// has set, reports an error.
    /// </summary>
    private int ReadMaxConnections()
    {
        const string Flag = "--max-connections";
        int minLoaderFiles = _groups.Sum(group => group.MinOpenFiles);
        int loaderFiles = _settings.IsGiven(Flag) ? minLoaderFiles : Math.Max(minLoaderFiles, GetDefaultLoaderFiles());
        int available = FileDescriptorBudget.GetClientConnections(_input.MaxDescriptors, loaderFiles);
        int wanted =
            _settings.IsGiven(Flag) ? _settings.Read(Flag, WholeNumber, 1) : _node.MemoryPlan.ClientConnections;
        if (wanted <= available) return wanted;

        string limit = $"the limit of open files (ulimit -n) is {_input.MaxDescriptors}";
        if (available < 1)
        {
            _errors.Add($"No file descriptors are left for clients: {limit}; raise it to "
                + $"{FileDescriptorBudget.GetMinLimit(minLoaderFiles)} or more.");
        }
        else if (_settings.IsGiven(Flag))
        {
            _errors.Add($"{_settings.Describe(Flag)} is {wanted}, but {limit}, which leaves {available} for clients.");
        }

        _warnings.Add($"{Flag} is {available}, not {wanted}: {limit}.");
        return available;
    }

    /// <summary>
    /// Returns the descriptors that the default connection limit leaves for origins: up to half of those that clients
    /// could use, and at least a quarter if a reload can add origins.
    /// </summary>
    private int GetDefaultLoaderFiles()
    {
        int free = Math.Max(FileDescriptorBudget.GetClientConnections(_input.MaxDescriptors, loaderFiles: 0), 0);
        int forReloads = _settings.Files.Count > 0 ? free / 4 : 0;
        return (int)Math.Clamp(_groups.Sum(group => group.MaxOpenFiles), forReloads, free / 2);
    }

    /// <summary>
    /// Reports an error if two of the server's endpoints use the same port. If <paramref name="probe"/> is true, also
    /// reports each endpoint that this process cannot bind.
    /// </summary>
    private void ValidateListeners(bool probe)
    {
        List<(string Subject, BindAddress Address)> earlier = [];
        string[] flags = ["--http", "--peer-listen", "--grpc", "--resp", "--resp-cluster", "--api-port"];
        foreach (string flag in flags)
        {
            if (ReadEndpoint(flag) is not { } address) continue;
            if (flag is "--peer-listen" && _node.PeerEndpoint is null) continue;
            string subject = _settings.Describe(flag);
            if (earlier.Find(other => other.Address.CollidesWith(address)).Subject is { } first)
            {
                _errors.Add($"{first} and {subject} both use port {address.Port}; give each its own.");
            }
            else if (probe && _input.Probe(address) is { } error)
            {
                _errors.Add($"{subject} {error}.");
            }

            earlier.Add((subject, address));
        }
    }

    /// <summary>
    /// Returns the name by which a validation error refers to an option of the node or of a cache group: its
    /// command-line flag, and where its value was set.
    /// </summary>
    private string DescribeOption(string key, string? group)
    {
        if (group is not null)
        {
            SettingReader? reader = _groups.Find(each => each.Options.Name == group)?.Reader;
            return reader?.Find(key)?.Subject ?? OptionError.Describe(key, group);
        }

        if (key is nameof(GroupOptions.ReplicaCount)) return "the group's replicas option or --replicas";
        if (key is nameof(PinyonOptions.Members) && !_settings.IsGiven("--static")) key = "MembersFile";

        // Find the flag for the option. If the option is a whole configuration section, such as Etcd, use the first
        // flag in that section (--etcd).
        Setting? setting = Settings.All.FirstOrDefault(each => each.Key == key || each.Key.Split(':')[0] == key);
        return setting is null ? key : _settings.Describe(setting.Flag);
    }

    private BindAddress? ReadEndpoint(string flag)
    {
        Func<string, Parsed<IPEndPoint>> parse = flag is "--peer-listen" ? EndpointWithAnyPort : Endpoint;
        return _settings.TryRead(flag, parse, out IPEndPoint value) ? new BindAddress(value.Address, value.Port) : null;
    }

    private KeyspaceEventClasses? ReadKeyspaceEvents()
    {
        return _settings.TryRead("--notify-keyspace-events", Parse, out KeyspaceEventClasses value) ? value : null;

        static Parsed<KeyspaceEventClasses> Parse(string text) =>
            KeyspaceEventClasses.TryParse(text, out KeyspaceEventClasses classes)
                ? Parsed<KeyspaceEventClasses>.Valid(classes)
                : Parsed<KeyspaceEventClasses>.Invalid("must consist of the letters Ag$lshzxeKEtmdn, such as Ex");
    }

    /// <summary>Returns the full path of the file that a flag names, or null if the flag is unset or invalid.</summary>
    private string? ReadPath(string flag)
    {
        if (_settings.Read(flag, FileName) is not { } name) return null;
        string path = Path.GetFullPath(Path.Combine(_input.Directory, name));
        _input.OnPathNamed?.Invoke(path);
        _input.NamedFiles.Add(path);
        return path;
    }
}
