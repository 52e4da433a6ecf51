using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Lets application instances on the same machine discover each other. Each instance registers by creating an empty
/// file whose name contains its peer port.
/// </summary>
/// <remarks>
/// An instance first listens on its port, then creates its file, and then lists the folder. If two instances start at
/// the same time, at least one therefore sees the other. A file whose port is not in use was left by a killed process,
/// and is deleted.
/// </remarks>
/// <param name="folder">
/// The folder that contains the registration files. It must be private to the current user.
/// </param>
/// <param name="clusterName">The cluster name. Only instances with the same cluster name discover each other.</param>
/// <param name="port">The peer port on which this node listens.</param>
internal sealed class LocalInstanceRegistry(string folder, string clusterName, int port) : IDisposable
{
    private readonly string _prefix = ShortHash(clusterName);

    /// <summary>The IP address on which all instances listen. The default is the loopback address.</summary>
    public IPAddress Address { get; init; } = IPAddress.Loopback;

    /// <summary>
    /// The default folder for registration files, under the user's local application data. The shared temporary folder
    /// is avoided because other users could register their own ports there.
    /// </summary>
    public static string DefaultFolder => Path.Combine(
        Environment.GetFolderPath(
            Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify),
        "pinyon",
        "instances");

    /// <summary>Returns the first 12 hexadecimal digits of the SHA-256 hash of <paramref name="text"/>.</summary>
    public static string ShortHash(string text) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 6);

    /// <summary>
    /// Creates this node's registration file, and deletes the files of instances that are no longer running.
    /// </summary>
    /// <returns>The peer ports of the other running instances.</returns>
    public List<int> Register()
    {
        Directory.CreateDirectory(folder);
        File.WriteAllBytes(GetFilePath(port), []);
        List<int> otherPorts = [];
        foreach (string file in Directory.GetFiles(folder, $"{_prefix}.*"))
        {
            if (!ushort.TryParse(Path.GetExtension(file).TrimStart('.'), out ushort otherPort) || otherPort == port)
            {
                continue;
            }

            if (IsPortFree(otherPort)) File.Delete(file);
            else otherPorts.Add(otherPort);
        }

        return otherPorts;
    }

    public void Dispose()
    {
        if (File.Exists(GetFilePath(port))) File.Delete(GetFilePath(port));
    }

    private string GetFilePath(int instancePort) => Path.Combine(folder, $"{_prefix}.{instancePort}");

    // Tests the port by binding to it instead of connecting, because Windows takes seconds to refuse a connection.
    private bool IsPortFree(int instancePort)
    {
        using var socket = new Socket(Address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(Address, instancePort));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
