using System.Globalization;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Divides the files and sockets that a process may have open, so that strangers never take the last one.
/// </summary>
/// <remarks>
/// Without one the process cannot go on: even the runtime opens files, for code that it has not needed before.
/// <code>
///   the limit  =  the process itself  +  the port of members  +  loads  +  clients
///   ulimit -n     Own                    3 kinds of connections              what is left
/// </code>
/// </remarks>
internal static class DescriptorFit
{
    private const string Table = "/proc/self/limits";   // Linux has it

    /// <summary>Two for each assembly, and some for logs and for links to other members.</summary>
    private const int Own = 448;

    private const int KindsOfPeerConnections = 3;

    /// <summary>Of the limit, what each kind may take.</summary>
    private const int PeerPart = 16;

    private static readonly int MostPeerConnections = new PeeringOptions().MaxConnections;

    /// <summary>What this process may have open when it is first asked for.</summary>
    public static int Limit { get; } = File.Exists(Table) ? Parse(File.ReadAllText(Table)) : int.MaxValue;

    /// <summary>The most connections of each kind at the port of members.</summary>
    public static int PeerConnections(int limit) => Math.Min(limit / PeerPart, MostPeerConnections);

    /// <summary>What is left for clients; negative: there is less than the node itself needs.</summary>
    /// <param name="limit">What the process may have open.</param>
    /// <param name="loads">What loaders have open.</param>
    public static int ClientConnections(int limit, int loads) =>
        limit - Own - (KindsOfPeerConnections * PeerConnections(limit)) - loads;

    /// <summary>The limit from which on there is a place for a client.</summary>
    /// <param name="loads">What loaders have open.</param>
    public static int Least(int loads) =>
        ((Own + loads + 1) * PeerPart / (PeerPart - KindsOfPeerConnections)) + 1;

    /// <summary>Reads the soft limit from a table of Linux: <c>Max open files  1024  4096  files</c>.</summary>
    public static int Parse(string limits)
    {
        const string title = "Max open files";
        string? line = limits.Split('\n').FirstOrDefault(line => line.StartsWith(title, StringComparison.Ordinal));
        string? soft = line?[title.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault();
        return long.TryParse(soft, CultureInfo.InvariantCulture, out long limit)
            ? (int)Math.Min(limit, int.MaxValue)
            : int.MaxValue;   // "unlimited"
    }
}
