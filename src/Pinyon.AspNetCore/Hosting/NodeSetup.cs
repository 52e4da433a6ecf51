using System.Net;
using System.Net.Sockets;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;
using Pinyon.Configuration;
using Pinyon.Messages;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Validates a node's options at startup. If the peer port is 0, or the whole cluster runs on this machine as during
/// development, also fills in a free peer port, a unique node name and the seed addresses (see
/// docs/internals/decisions.md#membership).
/// </summary>
internal sealed class NodeSetup : IDisposable
{
    private readonly LocalInstanceRegistry? _localRegistry;
    private readonly FreePeerPort? _freePort;

    public NodeSetup(IServiceProvider services, string? key)
    {
        Options = GetValidatedOptions(services, key);
        Logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.Hosting");
        WarnAboutGroupsNotInCode();
        IHostEnvironment? host = services.GetService<IHostEnvironment>();
        bool isDeployed = !Options.IsServer && host?.IsDevelopment() is false && HostProcess.IsApplication(host);
        if (isDeployed && IsDatabaseTurnedOff()) throw CreateDatabaseConflictException(key);
        DatabaseLocation? database = LocateDatabase();
        if (HasNoClusterConfiguration(services, key))
        {
            if (isDeployed) throw CreateNoClusterException(host!, key);
            if (Options.PeerEndpoint is null && IsRunByDeveloper(host)) Options.JoinLocal = true;
        }

        Plan = ClusterPlan.Of(Options);
        bool hasDefaultCluster = Options.ClusterName == new PinyonOptions().ClusterName;
        if (Plan.Kind is ClusterKind.Client)
        {
            var servers = ValueParsers.ListOf(Options.Servers!, ValueParsers.Address);
            Options.Client = new ClientNodeOptions(servers.Value) { ResolveAsync = ResolveAsync };
        }
        else if (database is not null)
        {
            string application = host?.ApplicationName ?? Assembly.GetEntryAssembly()?.GetName().Name ?? "";
            string cluster = FreePeerPort.AddSuffix(application, key is null ? "" : $"/{key}");
            if (hasDefaultCluster && Member.IsValidName(cluster)) Options.ClusterName = cluster;
            _freePort = UseDatabase(database);
        }
        else if (Options.PeerEndpoint is { Port: 0 } endpoint)
        {
            // The server has already opened the port, because its log exporter needs the node's final name.
            FreePeerPort port = services.GetService<FreePeerPort>() ?? FreePeerPort.Open(endpoint.Address, Options);
            _freePort = UsePort(port, makeNameUnique: true);
            if (Plan.Kind is ClusterKind.Local)
            {
                string cluster = hasDefaultCluster ? CreateLocalClusterName(host, key) : Options.ClusterName;
                _localRegistry = JoinLocalInstances($"{cluster}\n{endpoint.Address}");
            }
        }
        else if (Plan.Kind is ClusterKind.Local)
        {
            if (hasDefaultCluster) Options.ClusterName = CreateLocalClusterName(host, key);
            _freePort = UsePort(FreePeerPort.Open(IPAddress.Loopback, Options), makeNameUnique: HasDefaultName);
            _localRegistry = JoinLocalInstances(Options.ClusterName);
        }
    }

    /// <summary>The plan, resolved before ports and seeds were filled in.</summary>
    public ClusterPlan Plan { get; }

    public PinyonOptions Options { get; }

    public ILogger Logger { get; }

    /// <summary>The socket of an automatically chosen peer port, or null if no port was chosen automatically.</summary>
    public Socket? Listener => _freePort?.Listener;

    private bool HasDefaultName => Options.Name == Environment.MachineName && Options.PeerCertificate is null;

    public void Dispose()
    {
        _localRegistry?.Dispose();
        _freePort?.Dispose();
        Options.Database?.Table.Dispose();
    }

    /// <summary>
    /// Validates the options of every node of the application, so that all errors are reported in one exception, and
    /// returns the options of the node with the given key.
    /// </summary>
    private static PinyonOptions GetValidatedOptions(IServiceProvider services, string? key)
    {
        var all = services.GetRequiredService<IOptionsMonitor<PinyonOptions>>();
        List<string> errors = [];
        foreach (NodeServiceKey node in services.GetServices<NodeServiceKey>())
        {
            try
            {
                all.Get(node.Value);
            }
            catch (OptionsValidationException exception)
            {
                errors.AddRange(exception.Failures);
            }
        }

        if (errors.Count == 0) return all.Get(key);
        bool isDevelopment = services.GetService<IHostEnvironment>()?.IsDevelopment() is true;
        throw new InvalidOptionsException(key ?? "", errors, isDevelopment);
    }

    /// <summary>
    /// Returns true if the application runs as its own process in the Development environment. Returns false when a
    /// test hosts the application, because tests would otherwise share cache entries with each other and with the
    /// developer's running instance.
    /// </summary>
    private static bool IsRunByDeveloper(IHostEnvironment? host) =>
        host is not null && host.IsDevelopment() && host.ApplicationName == Assembly.GetEntryAssembly()?.GetName().Name;

    private static string GetSection(string? key) =>
        key is null ? "Pinyon" : $"Pinyon:{PinyonOptionsBinder.CachesKey}:{key}";

    private static StartupException CreateDatabaseConflictException(string? key) => new(
        $"{GetSection(key)}:JoinLocal is false, which declares a single instance and turns UseDatabaseDiscovery off, "
        + "so each instance would cache alone. Remove that setting. Database discovery works for one instance too.");

    private static string CreateLocalClusterName(IHostEnvironment? host, string? key) =>
        "local-" + LocalInstanceRegistry.ShortHash(
            $"{host?.ApplicationName}\n{Path.TrimEndingDirectorySeparator(host?.ContentRootPath ?? "")}\n{key}");

    private StartupException CreateNoClusterException(IHostEnvironment host, string? key)
    {
        string section = GetSection(key);
        string variable = $"{section.Replace(":", "__", StringComparison.Ordinal)}__{nameof(PinyonOptions.JoinLocal)}";
        string endpoint = Options.PeerEndpoint switch
        {
            null => "",
            { Port: 0 } => "With port 0 in PeerEndpoint, set JoinLocal to true if all instances run on this machine. ",
            _ => "PeerEndpoint alone finds no other instance; the first instance lists its own address in Seeds. ",
        };
        return new StartupException(
            $"No cluster is configured for the environment {host.EnvironmentName}, so each instance would cache alone "
            + "and miss the others' writes and removals. For a cluster, call UseDatabaseDiscovery<YourDbContext>() "
            + $"from the package Pinyon.EntityFrameworkCore, or set Seeds, Dns or Servers in the section {section}. "
            + endpoint
            + $"For a single instance, set {section}:JoinLocal to false, as with the variable {variable}=false.");
    }

    // Returns whether JoinLocal is all that keeps the node from finding its members through the database.
    private bool IsDatabaseTurnedOff() =>
        Options is { JoinLocal: false, Database.ReasonToSkip: null, Transport: null }
        && !ClusterPlan.Of(Options).HasMemberSource
        && Options.Database.Table.Locate() is not null;

    private bool HasNoClusterConfiguration(IServiceProvider services, string? key)
    {
        // Do not resolve a custom transport, because it depends on the options that this class is still building.
        var known = services.GetRequiredService<IServiceProviderIsKeyedService>();
        return !ClusterPlan.Of(Options).HasMemberSource
            && Options is { JoinLocal: null, Transport: null }
            && !known.IsKeyedService(typeof(IPeerTransport), key);
    }

    private async Task<IEnumerable<HostPort>> ResolveAsync(HostPort server)
    {
        IPAddress[] addresses = await Options.ResolveHost(server.Host, CancellationToken.None);
        return addresses.Select(address => server with { Host = address.ToString() });
    }

    private void WarnAboutGroupsNotInCode()
    {
        if (Options.GroupsInCode is not (> 0 and int count)) return;
        string others = string.Join(", ", Options.Groups.Take(count).Select(group => $"'{group.Name}'"));
        foreach (GroupOptions group in Options.Groups.Skip(count))
        {
            HostingLog.GroupOnlyInConfiguration(Logger, group.Name, others);
        }
    }

    // Returns null if the members are not found through a database.
    private DatabaseLocation? LocateDatabase()
    {
        if (Options.Database is null) return null;
        if (ClusterPlan.Of(Options).Kind is ClusterKind.Database)
        {
            if (Options.Database.Table.Locate() is { } location) return location;
            Options.SkipDatabase("the context is not relational");
        }

        DiscoveryLog.Skipped(
            Logger, Options.Database.ReasonToSkip ?? "Servers, JoinLocal or another kind of discovery is configured");
        return null;
    }

    // Fills in the endpoints and the name that are not configured, and returns the port if it has chosen one.
    private FreePeerPort? UseDatabase(DatabaseLocation database)
    {
        bool isLocal = database.IsFile && Options.AdvertisedEndpoint is null;
        FreePeerPort? port = Options.PeerEndpoint switch
        {
            null => FreePeerPort.Open(
                isLocal ? IPAddress.Loopback : NodeFactory.WildcardAddress,
                Options,
                DatabaseDiscoverySetup.GetPorts(Options)),
            { Port: 0 } endpoint => FreePeerPort.Open(endpoint.Address, Options),
            _ => null,
        };
        if (port is not null) Options.PeerEndpoint = port.EndPoint;
        HostPort address = Options.AdvertisedEndpoint ??=
            new HostPort($"{DatabaseDiscoverySetup.FindOwnAddress(Options, database)}", Options.OwnPort);

        // Containers can have the same host name. A process that restarts at its address gets its name and slots back.
        string suffix = $"-{LocalInstanceRegistry.ShortHash($"{address}")[..6]}";
        if (HasDefaultName) Options.Name = FreePeerPort.AddSuffix(Options.Name, suffix);
        DiscoveryLog.Started(Logger, Options.Name, Options.ClusterName, Options.Database!.Table.Name, address);
        return port;
    }

    private FreePeerPort UsePort(FreePeerPort port, bool makeNameUnique)
    {
        Options.PeerEndpoint = port.EndPoint;
        if (makeNameUnique) Options.Name = port.MakeUnique(Options.Name);
        return port;
    }

    /// <summary>Registers this node, and adds the instances that have the same registry key to its seeds.</summary>
    private LocalInstanceRegistry JoinLocalInstances(string registryKey)
    {
        var instances = new LocalInstanceRegistry(LocalInstanceRegistry.DefaultFolder, registryKey, Options.OwnPort)
        {
            Address = Options.PeerEndpoint!.Address,
        };
        try
        {
            HostPort own = OwnAddress.Resolve(Options);
            foreach (int port in instances.Register()) Options.Seeds.Add(own with { Port = port });
            HostingLog.JoinedLocalCluster(
                Logger, Options.Name, Options.ClusterName, Options.PeerEndpoint, Options.Seeds.Count);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            HostingLog.LocalRegistrationFailed(Logger, exception.Message);
        }

        return instances;
    }
}
