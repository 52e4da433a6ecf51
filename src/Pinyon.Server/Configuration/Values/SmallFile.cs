using System.Security;
using Microsoft.Win32.SafeHandles;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration.Values;

/// <summary>Reads a configuration file of at most 1 MB into memory, without ever blocking on it.</summary>
/// <remarks>
/// The path may name a pipe, whose opening blocks until there is a writer, or a device that never ends. On Linux the
/// file is therefore opened in non-blocking mode. Checking its type first would not be safe, because the file can be
/// replaced between the check and the open.
/// </remarks>
internal static class SmallFile
{
    private const int MaxBytes = 1 << 20;
    private const int ChunkBytes = 16 << 10;

    /// <summary>Returns the content of a file, or an error such as "does not exist".</summary>
    public static Parsed<byte[]> Read(string path)
    {
        try
        {
            if (Directory.Exists(path)) return Invalid("cannot be read: it is a directory");
            using SafeFileHandle handle = Open(path);
            using var file = new FileStream(handle, FileAccess.Read, bufferSize: 0);
            if (file.CanSeek) return ReadAll(file);
            return Invalid("cannot be read: it is a pipe or a device, not a regular file");
        }
        catch (Exception exception) when (exception is FileNotFoundException or DirectoryNotFoundException)
        {
            return Invalid("does not exist");
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or SecurityException
            or NotSupportedException or ArgumentException)
        {
            return Invalid($"cannot be read: {exception.Message.TrimEnd('.')}");
        }
    }

    /// <summary>Returns the content of a file.</summary>
    /// <exception cref="InvalidDataException">The file cannot be read.</exception>
    public static byte[] Load(string path)
    {
        Parsed<byte[]> content = Read(path);
        return content.IsValid ? content.Value : throw new InvalidDataException($"{path} {content.Errors[0]}");
    }

    /// <summary>Converts the result of <see cref="Read"/> to text, all of which must be decodable.</summary>
    public static Parsed<string> Decode(Parsed<byte[]> content)
    {
        if (!content.IsValid) return new("", content.Errors);
        string text = TextDecoder.Decode(content.Value);
        return TextDecoder.IsValid(text) ? Parsed<string>.Valid(text) : Parsed<string>.Invalid(TextDecoder.InvalidText);
    }

    private static Parsed<byte[]> ReadAll(FileStream file)
    {
        // Read in chunks until the end or the size limit, instead of trusting the file's length. A device has no
        // length, and a file may grow while it is read.
        var content = new ByteWriter(ChunkBytes);
        int count;
        while (content.WrittenCount <= MaxBytes && (count = file.Read(content.GetSpan())) > 0) content.Advance(count);
        return content.WrittenCount <= MaxBytes
            ? Parsed<byte[]>.Valid(ByteArrays.Copy(content.WrittenSpan))
            : Invalid($"exceeds {Quantity.FormatSize(MaxBytes)}");
    }

    private static SafeFileHandle Open(string path)
    {
        // Call GetFullPath to reject a path that contains U+0000, at which the system call would truncate the path.
        string full = Path.GetFullPath(path);
        return OperatingSystem.IsLinux() ? LinuxFile.Open(full) : File.OpenHandle(full);
    }

    private static Parsed<byte[]> Invalid(string error) => Parsed<byte[]>.Invalid(error);
}
