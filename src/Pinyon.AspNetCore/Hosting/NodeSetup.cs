using System.Net;
using System.Net.Sockets;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Peers;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Validates a node's options at startup. If the whole cluster runs on this machine, as during development, also fills
/// in a free peer port, a unique node name and the seed addresses (see decision 23).
/// </summary>
internal sealed class NodeSetup : IDisposable
{
    private readonly LocalInstances? _instances;

    public NodeSetup(IServiceProvider services, string? key)
    {
        Options = Validated(services, key);
        Logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.Hosting");
        WarnOfGroupsNotInCode();
        IHostEnvironment? host = services.GetService<IHostEnvironment>();
        bool isUnconfigured = Options.JoinLocal is null && SaysNothingOfMembers(services, key);
        if (Options.JoinLocal is true || (isUnconfigured && IsDeveloped(host)))
        {
            if (Options.ClusterName == new PinyonOptions().ClusterName) Options.ClusterName = ClusterOf(host, key);
            _instances = new LocalInstances(LocalInstances.UsualFolder, Options.ClusterName, TakeFreePort());
            JoinInstances(_instances);
        }
        else if (IsGuestOfThisMachine)
        {
            TakeFreePort();
        }
        else if (isUnconfigured && host?.IsDevelopment() is false)
        {
            HostLog.Alone(Logger, Options.Name);
        }
    }

    public PinyonOptions Options { get; }

    public ILogger Logger { get; }

    /// <summary>
    /// The socket of an automatically chosen peer port, or null if no port was chosen automatically. The socket is
    /// opened early so that no other process can take the port before the peer server starts.
    /// </summary>
    public Socket? Listener { get; private set; }

    /// <summary>
    /// Whether this node is a lite member without a configured address that joins a cluster on the same machine. Such a
    /// node needs its own port and name, because another member may already use the default port and the machine name.
    /// </summary>
    private bool IsGuestOfThisMachine => Options is { Weight: 0, PeerEndpoint: null, AdvertisedEndpoint: null }
        && Options.Contacts.All(MemberAddresses.IsLoopback);

    public void Dispose()
    {
        _instances?.Dispose();
        Listener?.Dispose();
    }

    /// <summary>
    /// Validates the options of every node of the application, so that all errors are reported in one exception, and
    /// returns the options of the node with the given key.
    /// </summary>
    private static PinyonOptions Validated(IServiceProvider services, string? key)
    {
        var all = services.GetRequiredService<IOptionsMonitor<PinyonOptions>>();
        List<string> faults = [];
        foreach (NodeKey node in services.GetServices<NodeKey>())
        {
            try
            {
                all.Get(node.Value);
            }
            catch (OptionsValidationException fault)
            {
                faults.AddRange(fault.Failures);
            }
        }

        if (faults.Count > 0) throw new InvalidOptionsException(key ?? "", faults);
        return all.Get(key);
    }

    /// <summary>
    /// Returns true if the application runs as its own process in the Development environment. Returns false when a
    /// test hosts the application, because tests would otherwise share cache entries with each other and with the
    /// developer's running instance.
    /// </summary>
    private static bool IsDeveloped(IHostEnvironment? host) =>
        host is not null && host.IsDevelopment() && host.ApplicationName == Assembly.GetEntryAssembly()?.GetName().Name;

    private static string ClusterOf(IHostEnvironment? host, string? key) => "local-" + LocalInstances.Digest(
        $"{host?.ApplicationName}\n{Path.TrimEndingDirectorySeparator(host?.ContentRootPath ?? "")}\n{key}");

    private bool SaysNothingOfMembers(IServiceProvider services, string? key)
    {
        // Check for the registrations without resolving the services. A membership provider may depend on the
        // transport, which depends on the options that are still being built here.
        var known = services.GetRequiredService<IServiceProviderIsKeyedService>();
        return Options is { Members.Count: 0, HasPeers: false, Transport: null }
            && Options is { PeerEndpoint: null, AdvertisedEndpoint: null }
            && !known.IsKeyedService(typeof(IMembership), key)
            && !known.IsKeyedService(typeof(IPeerTransport), key);
    }

    private void WarnOfGroupsNotInCode()
    {
        if (Options.GroupsInCode is not (> 0 and int count)) return;
        string others = string.Join(", ", Options.Groups.Take(count).Select(group => $"'{group.Name}'"));
        foreach (GroupOptions group in Options.Groups.Skip(count)) HostLog.GroupNotInCode(Logger, group.Name, others);
    }

    private int TakeFreePort()
    {
        Listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        Listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        Listener.Listen();
        Options.PeerEndpoint = (IPEndPoint)Listener.LocalEndPoint!;
        bool isUnnamed = Options.Name == Environment.MachineName && Options.PeerCertificate is null;
        if (isUnnamed) Options.Name += $"-{Options.OwnPort}";
        return Options.OwnPort;
    }

    private void JoinInstances(LocalInstances instances)
    {
        try
        {
            foreach (int port in instances.Enter()) Options.Seeds.Add(new HostPort($"{IPAddress.Loopback}", port));
            HostLog.Local(Logger, Options.Name, Options.ClusterName, Options.PeerEndpoint!, Options.Seeds.Count);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            HostLog.NotAnnounced(Logger, fault.Message);
        }
    }

    /// <summary>
    /// An options validation exception whose message has one error per line. The base class joins the errors with
    /// semicolons.
    /// </summary>
    private sealed class InvalidOptionsException(string name, List<string> faults)
        : OptionsValidationException(name, typeof(PinyonOptions), faults)
    {
        public override string Message => string.Join(Environment.NewLine, Failures);
    }
}
