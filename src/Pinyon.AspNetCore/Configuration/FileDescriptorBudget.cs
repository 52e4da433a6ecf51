using System.Globalization;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>
/// Divides the process's open-file limit (<c>ulimit -n</c>) among its uses, so that incoming connections cannot use up
/// all file descriptors.
/// </summary>
/// <remarks>
/// A process without a free descriptor cannot continue, because even the runtime opens files to load code. Descriptors
/// are set aside for the process itself, for connections from other members, and for loaders. Client connections get
/// the remainder.
/// </remarks>
internal static class FileDescriptorBudget
{
    private const string LimitsFile = "/proc/self/limits";
    private const string OpenFilesFolder = "/proc/self/fd";

    /// <summary>
    /// The number of file descriptors that are set aside for the process itself: two per loaded assembly, plus logs and
    /// outgoing connections.
    /// </summary>
    private const int Reserved = 448;

    private const int PeerConnectionKinds = 3;

    /// <summary>
    /// Limits the connections from other members to 1/16 of the open-file limit. That much is set aside for each
    /// of the three connection kinds: pending handshakes, peer connections and gRPC connections that are closing.
    /// </summary>
    private const int PeerDivisor = 16;

    /// <summary>The open-file limit of this process at first use, or <see cref="int.MaxValue"/> if unknown.</summary>
    public static int Limit { get; } = File.Exists(LimitsFile) ? Parse(File.ReadAllText(LimitsFile)) : int.MaxValue;

    /// <summary>Returns the number of file descriptors that this process uses, or null if that is unknown.</summary>
    public static int? CountOpenFiles()
    {
        try
        {
            return OperatingSystem.IsLinux() ? Directory.EnumerateFileSystemEntries(OpenFilesFolder).Count() : null;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>
    /// Returns how many connections the peer port may accept, given the process's open-file <paramref name="limit"/>.
    /// The result applies separately to pending handshakes and to peer connections.
    /// </summary>
    public static int GetPeerConnections(int limit) =>
        Math.Min(limit / PeerDivisor, new PeeringOptions().MaxConnections);

    /// <summary>
    /// Returns the number of file descriptors that are left for client connections. The result is negative if the
    /// open-file <paramref name="limit"/> is too low.
    /// </summary>
    public static int GetClientConnections(int limit, int loaderFiles) =>
        limit - Reserved - (PeerConnectionKinds * GetPeerConnections(limit)) - loaderFiles;

    /// <summary>Returns the lowest open-file limit that leaves a descriptor for one client.</summary>
    public static int GetMinLimit(int loaderFiles) =>
        ((Reserved + loaderFiles + 1) * PeerDivisor / (PeerDivisor - PeerConnectionKinds)) + 1;

    /// <summary>
    /// Parses the soft open-file limit from the text of Linux's <c>/proc/self/limits</c>. It is the first number in the
    /// line <c>Max open files 1024 4096 files</c>.
    /// </summary>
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
