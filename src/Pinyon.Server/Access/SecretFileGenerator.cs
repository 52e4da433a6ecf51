using System.Runtime.InteropServices;
using System.Security.Cryptography;

namespace Pinyon.Server.Access;

/// <summary>
/// Generates the secret with which members authenticate each other, and writes it to a file that all members share.
/// </summary>
/// <remarks>
/// Several members can start at the same time. Each writes its secret to a temporary file, and then tries to give that
/// file the final name atomically; the first one wins. No member can therefore read a partly written secret, or a
/// secret that is replaced later.
/// </remarks>
internal static partial class SecretFileGenerator
{
    private const int SecretHexDigits = 64;

    /// <summary>Writes a random secret to <paramref name="path"/>, unless that file already exists.</summary>
    /// <returns>An error message, or null if the file now exists.</returns>
    public static string? WriteIfMissing(string path)
    {
        if (Path.Exists(path)) return null;
        string tempPath = $"{path}.{Path.GetRandomFileName()}";
        try
        {
            Write(tempPath);
            Publish(tempPath, path);
            return null;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return Path.Exists(path)
                ? null
                : exception.Message.Replace(tempPath, path, StringComparison.Ordinal).TrimEnd('.');
        }
        finally
        {
            if (File.Exists(tempPath)) File.Delete(tempPath);
        }
    }

    private static void Write(string tempPath)
    {
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        using var file = new StreamWriter(tempPath, options);
        file.WriteLine(RandomNumberGenerator.GetHexString(SecretHexDigits, lowercase: true));
    }

    // Gives the temporary file its final name, and throws if a file with that name exists. On Unix this creates a hard
    // link, because File.Move checks and renames in two steps and could overwrite a secret that another member has just
    // written.
    private static void Publish(string tempPath, string path)
    {
        if (OperatingSystem.IsWindows()) File.Move(tempPath, path);
        else if (Link(tempPath, path) != 0) throw new IOException(Marshal.GetLastPInvokeErrorMessage());
    }

    [LibraryImport("libc", EntryPoint = "link", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Link(string existing, string name);
}
