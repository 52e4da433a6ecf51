using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>How the members of a cluster on one machine find each other: each has an empty file named after its port.
/// </summary>
/// <remarks>
/// A member listens, then writes its file, then reads the folder. So of two that start at once, at least one sees the
/// other; and a file whose port is free was left by a process that was killed.
/// </remarks>
/// <param name="folder">A folder of the user.</param>
/// <param name="cluster">The name of the cluster.</param>
/// <param name="port">Where this node listens.</param>
internal sealed class LocalInstances(string folder, string cluster, int port) : IDisposable
{
    private readonly string _prefix = Digest(cluster);

    /// <summary>Not the folder of temporary files, where other users could name their own ports.</summary>
    public static string UsualFolder => Path.Combine(
        Environment.GetFolderPath(
            Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify),
        "pinyon",
        "instances");

    /// <summary>Twelve hexadecimal digits that stand for a text.</summary>
    public static string Digest(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 6);

    /// <summary>Announces this node.</summary>
    /// <returns>The ports of the others.</returns>
    public List<int> Enter()
    {
        Directory.CreateDirectory(folder);
        File.WriteAllBytes(FileOf(port), []);
        List<int> others = [];
        foreach (string file in Directory.GetFiles(folder, $"{_prefix}.*"))
        {
            if (!ushort.TryParse(Path.GetExtension(file).TrimStart('.'), out ushort other) || other == port) continue;
            if (IsFree(other)) File.Delete(file);
            else others.Add(other);
        }

        return others;
    }

    public void Dispose()
    {
        if (File.Exists(FileOf(port))) File.Delete(FileOf(port));
    }

    private string FileOf(int number) => Path.Combine(folder, $"{_prefix}.{number}");

    // Not by connecting: Windows takes seconds to refuse.
    private static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
