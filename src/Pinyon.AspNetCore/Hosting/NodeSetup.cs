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

/// <summary>A node's options, validated and then completed with a port, a name and seeds if all of its cluster is on
/// this machine (decision 23).</summary>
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

    /// <summary>Listens from the start, so that no other process takes the port; null: the options name one.</summary>
    public Socket? Listener { get; private set; }

    /// <summary>The usual port and the machine's name may belong to a member of the cluster.</summary>
    private bool IsGuestOfThisMachine => Options is { Weight: 0, PeerEndpoint: null, AdvertisedEndpoint: null }
        && Options.Contacts.All(MemberAddresses.IsLoopback);

    public void Dispose()
    {
        _instances?.Dispose();
        Listener?.Dispose();
    }

    /// <summary>The exception has the faults of all nodes of the application.</summary>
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

    /// <summary>Not where a test hosts the application: tests would share entries with each other, and with the
    /// instance that the developer runs.</summary>
    private static bool IsDeveloped(IHostEnvironment? host) =>
        host is not null && host.IsDevelopment() && host.ApplicationName == Assembly.GetEntryAssembly()?.GetName().Name;

    private static string ClusterOf(IHostEnvironment? host, string? key) => "local-" + LocalInstances.Digest(
        $"{host?.ApplicationName}\n{Path.TrimEndingDirectorySeparator(host?.ContentRootPath ?? "")}\n{key}");

    private bool SaysNothingOfMembers(IServiceProvider services, string? key)
    {
        // Only asks whether they are registered: a source of members may need the transport, which needs these options.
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

    /// <summary>Has one fault in each line; the base class joins them with semicolons.</summary>
    private sealed class InvalidOptionsException(string name, List<string> faults)
        : OptionsValidationException(name, typeof(PinyonOptions), faults)
    {
        public override string Message => string.Join(Environment.NewLine, Failures);
    }
}
