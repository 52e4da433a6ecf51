using System.Diagnostics;
using System.Net.Sockets;

namespace Pinyon.Server.Tests.Configuration.Values;

/// <summary>Creates file system entries that are not regular files.</summary>
internal static class SpecialFiles
{
    /// <summary>Creates a symbolic link, or skips the test if Windows does not permit this user to.</summary>
    public static void MakeLink(string path, string target)
    {
        const int PrivilegeNotHeld = unchecked((int)0x80070522);
        try
        {
            if (Directory.Exists(target)) Directory.CreateSymbolicLink(path, target);
            else File.CreateSymbolicLink(path, target);
        }
        catch (IOException exception) when (exception.HResult == PrivilegeNotHeld)
        {
            Assert.Skip("On Windows, symbolic links need developer mode.");
        }
    }

    /// <summary>Creates a named pipe. Opening it for reading blocks until there is a writer.</summary>
    public static async Task MakePipeAsync(string path)
    {
        using var made = Process.Start("mkfifo", [path]);
        await made.WaitForExitAsync(TestContext.Current.CancellationToken);
        made.ExitCode.ShouldBe(0);
    }

    /// <summary>Creates a Unix domain socket, whose file remains after the socket is closed.</summary>
    public static Socket MakeSocket(string path)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Bind(new UnixDomainSocketEndPoint(path));
        socket.Listen();
        return socket;
    }
}
