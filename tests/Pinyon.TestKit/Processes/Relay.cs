using System.Diagnostics;

namespace Pinyon.TestKit.Processes;

/// <summary>
/// Delays and cuts the links between processes, by running <c>bench/driver/relay.py</c>. A link is identified by the
/// port on which it listens.
/// </summary>
/// <param name="roundTrip">The time that each link adds to a request and its reply together.</param>
internal sealed class Relay(TimeSpan roundTrip) : IDisposable
{
    private readonly Lock _lock = new();
    private readonly Dictionary<(ServerNode From, ServerNode To), int> _peerLinks = [];

    private readonly Process _process = Process.Start(
        new ProcessStartInfo(Tier.RequireProgram("python3"), [Path.Combine(AppContext.BaseDirectory, "relay.py")])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        })!;

    /// <summary>Adds a link, and returns the port to connect to instead of <paramref name="targetPort"/>.</summary>
    public int Add(int targetPort) => Send($"add {targetPort} {roundTrip.TotalMilliseconds}");

    /// <summary>Returns the value of <c>--static</c> with which a node reaches each member over its own link.</summary>
    public string ListMembers(ServerNode node, IEnumerable<ServerNode> members) =>
        string.Join(',', members.Select(member => $"{member.Name}=127.0.0.1:{GetLink(node, member)}"));

    /// <summary>Returns the links in both directions between a node and other nodes.</summary>
    public int[] Between(ServerNode node, params ServerNode[] others) =>
        [.. others.SelectMany(other => new[] { GetLink(node, other), GetLink(other, node) })];

    /// <summary>Silently stops delivering. The data of open connections arrives after <see cref="Heal"/>.</summary>
    public void Cut(params int[] links) => Array.ForEach(links, link => Send($"cut {link}"));

    /// <summary>Resets all open connections, and all new ones until <see cref="Heal"/>.</summary>
    public void Reset(params int[] links) => Array.ForEach(links, link => Send($"reset {link}"));

    /// <summary>Silently stops delivering on the open connections, for good. New connections work.</summary>
    public void Forget(params int[] links) => Array.ForEach(links, link => Send($"forget {link}"));

    public void Heal(params int[] links) => Array.ForEach(links, link => Send($"heal {link}"));

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    private int GetLink(ServerNode from, ServerNode to)
    {
        lock (_lock)
        {
            if (!_peerLinks.TryGetValue((from, to), out int link)) _peerLinks[(from, to)] = link = Add(to.PeerPort);
            return link;
        }
    }

    private int Send(string command)
    {
        lock (_lock)
        {
            _process.StandardInput.WriteLine(command);
            return int.Parse(_process.StandardOutput.ReadLine().ShouldNotBeNull($"The relay exited at '{command}'."));
        }
    }
}
