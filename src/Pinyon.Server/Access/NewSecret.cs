using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Pinyon.Server.Access;

/// <summary>Makes the cluster's secret in a directory that all members share.</summary>
/// <remarks>Members start at once. Each writes a draft, and the first draft to get the file's name wins: no member
/// reads half a secret, or one that is replaced afterwards.</remarks>
internal static partial class NewSecret
{
    private const int Digits = 64;

    /// <summary>Writes a secret unless the file exists. Returns why that failed, or null.</summary>
    public static string? WriteIfMissing(string path)
    {
        if (Path.Exists(path)) return null;
        string draft = $"{path}.{Path.GetRandomFileName()}";
        try
        {
            Write(draft);
            Publish(draft, path);
            return null;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return Path.Exists(path) ? null : fault.Message.Replace(draft, path, StringComparison.Ordinal).TrimEnd('.');
        }
        finally
        {
            if (File.Exists(draft)) File.Delete(draft);
        }
    }

    private static void Write(string draft)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        using var file = new StreamWriter(draft, options);
        file.WriteLine(RandomNumberGenerator.GetHexString(Digits, lowercase: true));
    }

    // On Unix, File.Move looks first and renames then, which may replace the file of another member.
    private static void Publish(string draft, string path)
    {
        if (OperatingSystem.IsWindows()) File.Move(draft, path);
        else if (Link(draft, path) != 0) throw new IOException(Marshal.GetLastPInvokeErrorMessage());
    }

    [LibraryImport("libc", EntryPoint = "link", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string existing, string name);
}
