using System.ComponentModel;
using System.Diagnostics;

namespace Pinyon.TestKit.Hosts;

/// <summary>Hosts whose links can be cut, implemented as network namespaces around a router.</summary>
/// <remarks>
/// <code>
///   host 1  10.77.1.2 ──┐            A cut is a routing rule that drops packets from one host to another.
///   host 2  10.77.2.2 ──┤ router     The sender receives no reset and no "unreachable" message.
///   host 3  10.77.3.2 ──┘
/// </code>
/// The machine's own network is not modified.
/// </remarks>
internal sealed class HostNetwork : IDisposable
{
    private readonly NetworkNamespace _router;
    private readonly List<NetworkNamespace> _networks = [];
    private readonly List<Host> _hosts = [];
    private readonly HashSet<(Host From, Host To)> _cuts = [];

    private HostNetwork(NetworkNamespace router) => _router = router;

    public IReadOnlyList<Host> Hosts => _hosts;

    /// <summary>Creates the hosts, or skips the test if this machine does not allow network namespaces.</summary>
    public static HostNetwork Create(int hosts)
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "Network namespaces need Linux.");
        HostNetwork? network = null;
        try
        {
            network = new HostNetwork(new NetworkNamespace());
            Configure(network._router, "ip link set lo up; echo 1 >/proc/sys/net/ipv4/ip_forward");
            for (int number = 1; number <= hosts; number++) network.Add(number);
            return network;
        }
        catch (Exception fault)
        {
            network?.Dispose();
            if (fault is UnauthorizedAccessException)
            {
                Tier.Require(isAvailable: false, "Network namespaces need root or 'unshare -rn'");
            }

            if (fault is Win32Exception) Tier.Require(isAvailable: false, "ip or nsenter is not installed");
            throw;
        }
    }

    /// <summary>Gives each host its <see cref="Host.IPv6Address"/>. Cuts do not affect these addresses.</summary>
    public void AddIPv6()
    {
        Configure(_router, "echo 1 >/proc/sys/net/ipv6/conf/all/forwarding");
        foreach (Host host in _hosts)
        {
            string gateway = $"fd77:{host.Number}::1";
            Configure(_router, $"ip addr add {gateway}/64 dev host{host.Number} nodad");
            Configure(host, $"ip addr add {host.IPv6Address}/64 dev router nodad; ip route add default via {gateway}");
        }
    }

    /// <summary>Gives a host a further address, which the other hosts of this network can reach.</summary>
    public void AddAddress(Host host, string address)
    {
        bool isIPv6 = address.Contains(':', StringComparison.Ordinal);
        Configure(host, $"ip addr add {address} dev router {(isIPv6 ? "nodad" : "")}");
        Configure(_router, $"ip route add {address} via {(isIPv6 ? host.IPv6Address : host.Address)}");
    }

    /// <summary>Runs shell commands on a host, whose network interface is named <c>router</c>.</summary>
    public void Configure(Host host, string commands) => Configure(_networks[host.Number - 1], commands);

    /// <summary>Silently drops all packets from one host to another.</summary>
    public void Cut(Host from, Host to)
    {
        if (_cuts.Add((from, to))) Configure(_router, $"ip rule add {RuleOf(from, to)}");
    }

    /// <summary>Cuts the links between the given hosts and all others, in both directions.</summary>
    public void CutOff(params IReadOnlyCollection<Host> side)
    {
        foreach (Host here in side)
        {
            foreach (Host there in _hosts.Except(side))
            {
                Cut(here, there);
                Cut(there, here);
            }
        }
    }

    /// <summary>Drops every attempt of another host to connect to <paramref name="host"/>.</summary>
    public void DropInboundConnections(Host host) =>
        Configure(_networks[host.Number - 1], "iptables -A INPUT -i router -p tcp --syn -j DROP");

    /// <summary>Silently drops the packets of all established connections, as a firewall that restarts does.</summary>
    public void ForgetConnections() => _networks.ForEach(network => Configure(network, """
        ss -Htn state established | while read -r _ _ here there; do
            iptables -A INPUT -i router -p tcp --dport "${here##*:}" --sport "${there##*:}" -j DROP
        done
        """));

    /// <summary>Restores all links.</summary>
    public void Heal()
    {
        foreach ((Host from, Host to) in _cuts) Configure(_router, $"ip rule del {RuleOf(from, to)}");
        _cuts.Clear();
    }

    public void Dispose()
    {
        _networks.ForEach(network => network.Dispose());
        _router.Dispose();
    }

    private static string RuleOf(Host from, Host to) => $"pref 100 iif host{from.Number} to {to.Address} blackhole";

    private void Add(int number)
    {
        var network = new NetworkNamespace();
        _networks.Add(network);
        string net = $"10.77.{number}";
        Configure(_router, $"""
            ip link add host{number} type veth peer name router netns {network.Path}
            ip addr add {net}.1/24 dev host{number}
            ip link set host{number} up
            """);
        Configure(network, $"""
            ip link set lo up
            ip addr add {net}.2/24 dev router
            ip link set router up
            ip route add default via {net}.1
            """);
        _hosts.Add(new Host(network, number));
    }

    private static void Configure(NetworkNamespace network, string commands)
    {
        var start = new ProcessStartInfo("nsenter", [$"--net={network.Path}", "--", "sh", "-ec", commands])
        {
            RedirectStandardError = true,
            UseShellExecute = false,
        };
        using Process process = Process.Start(start)!;
        string faults = process.StandardError.ReadToEnd();
        process.WaitForExit();
        process.ExitCode.ShouldBe(0, faults);
    }
}
