using System.Globalization;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Divides the open-file limit (<c>ulimit -n</c>) so that incoming connections cannot exhaust it.</summary>
/// <remarks>
/// A process without a free descriptor cannot continue, because even the runtime opens files to load code. The limit is
/// split into a fixed reserve, the three kinds of peer port connections, and loaders. Clients get the remainder.
/// </remarks>
internal static class FileDescriptorBudget
{
    private const string LimitsFile = "/proc/self/limits";

    /// <summary>Descriptors for the process itself: two per assembly, plus logs and outgoing connections.</summary>
    private const int Reserved = 448;

    private const int PeerConnectionKinds = 3;

    /// <summary>Each kind of peer port connection may use the open-file limit divided by this number.</summary>
    private const int PeerDivisor = 16;

    /// <summary>The open-file limit of this process at first use, or <see cref="int.MaxValue"/> if unknown.</summary>
    public static int Limit { get; } = File.Exists(LimitsFile) ? Parse(File.ReadAllText(LimitsFile)) : int.MaxValue;

    /// <summary>Returns the maximum number of peer port connections of each kind for an open-file limit.</summary>
    public static int GetPeerConnections(int limit) =>
        Math.Min(limit / PeerDivisor, new PeeringOptions().MaxConnections);

    /// <summary>Returns the number of descriptors left for clients, negative if the limit is too low.</summary>
    public static int GetClientConnections(int limit, int loaderFiles) =>
        limit - Reserved - (PeerConnectionKinds * GetPeerConnections(limit)) - loaderFiles;

    /// <summary>Returns the lowest open-file limit that leaves a descriptor for one client.</summary>
    public static int GetMinLimit(int loaderFiles) =>
        ((Reserved + loaderFiles + 1) * PeerDivisor / (PeerDivisor - PeerConnectionKinds)) + 1;

    /// <summary>Parses the soft limit from the line <c>Max open files  1024  4096  files</c> on Linux.</summary>
    public static int Parse(string limits)
    {
        const string title = "Max open files";
        string? line = limits.Split('\n').FirstOrDefault(line => line.StartsWith(title, StringComparison.Ordinal));
        string? soft = line?[title.Length..].Split(' ', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault();
        return long.TryParse(soft, CultureInfo.InvariantCulture, out long limit)
            ? (int)Math.Min(limit, int.MaxValue)
            : int.MaxValue;   // the value is "unlimited"
    }
}
