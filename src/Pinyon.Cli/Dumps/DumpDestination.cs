using System.Runtime.InteropServices;
using Pinyon.Cli.Output;

namespace Pinyon.Cli.Dumps;

/// <summary>The file or pipe to which a dump is written.</summary>
/// <remarks>
/// A regular file is written under a temporary name and renamed at the end, so a failed or incomplete dump never
/// replaces an earlier one. Only the file's owner can read it. Pipes and devices are written directly.
/// </remarks>
internal sealed class DumpDestination : IDisposable
{
    private readonly Stream _stream;
    private readonly string? _finalPath;
    private readonly PosixSignalRegistration _hangUp;

    private DumpDestination(Stream stream, string? finalPath)
    {
        _stream = stream;
        _finalPath = finalPath;

        // A closed terminal ends the process without disposing this object.
        _hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, _ => DeleteTemporaryFile());
    }

    /// <summary>Whether the destination is a regular file.</summary>
    public bool IsFile => _finalPath is not null;

    /// <summary>Opens a path, or standard output for "-".</summary>
    /// <exception cref="CommandException">The path cannot be written.</exception>
    public static DumpDestination Open(string path, Terminal terminal)
    {
        if (path == "-")
        {
            return terminal.IsOutputTerminal
                ? throw new CommandException(ExitCode.Usage, "A dump is binary. Give a file name, or use a pipe.")
                : new DumpDestination(terminal.Output, finalPath: null);
        }

        if (path is "" || Directory.Exists(path))
        {
            throw new CommandException(ExitCode.Usage, $"'{path}' is not a file name. Give one such as cache.dump.");
        }

        try
        {
            return OpenSpecialFile(path) is { } special
                ? new DumpDestination(special, finalPath: null)
                : CreateTemporaryFile(path);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            string reason = exception switch
            {
                DirectoryNotFoundException => "The directory does not exist.",
                UnauthorizedAccessException => "Permission denied.",
                _ => exception.Message,
            };
            throw new CommandException(ExitCode.Failed, $"Cannot write {path}: {reason}");
        }
    }

    /// <summary>Returns a buffered stream. Flush it, but do not close it.</summary>
    public Stream Begin() => new BufferedStream(_stream, DumpFormat.BufferBytes);

    /// <summary>Writes a regular file to disk, and gives it its final name.</summary>
    /// <param name="isComplete">Whether the dump has all entries, so that it may have the requested name.</param>
    /// <returns>The path at which an incomplete dump was saved instead, or null.</returns>
    public string? Commit(bool isComplete)
    {
        if (_finalPath is null) return null;

        var file = (FileStream)_stream;
        file.Flush(flushToDisk: true);
        file.Dispose();
        string? otherPath = isComplete ? null : $"{_finalPath}.incomplete";
        File.Move(file.Name, otherPath ?? _finalPath, overwrite: true);
        return otherPath;
    }

    /// <summary>Closes the destination, and deletes the temporary file unless it was committed.</summary>
    public void Dispose()
    {
        _hangUp.Dispose();
        _stream.Dispose();
        DeleteTemporaryFile();
    }

    private void DeleteTemporaryFile()
    {
        if (IsFile) File.Delete(((FileStream)_stream).Name);
    }

    /// <summary>Opens an existing pipe or device, such as /dev/null, which a rename would destroy.</summary>
    /// <returns>The stream, or null if the path is a regular file or does not exist.</returns>
    private static FileStream? OpenSpecialFile(string path)
    {
        FileStream stream;
        try
        {
            stream = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);
        }
        catch (FileNotFoundException)
        {
            return null;
        }

        if (stream.SafeFileHandle.Type is not FileHandleType.RegularFile) return stream;
        stream.Dispose();
        return null;
    }

    private static DumpDestination CreateTemporaryFile(string path)
    {
        var file = new FileInfo(path);
        string finalPath = file.LinkTarget is null ? path : file.ResolveLinkTarget(returnFinalTarget: true)!.FullName;
        var options = new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, BufferSize = 0 };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        string temporaryPath = $"{finalPath}.{Path.GetRandomFileName()[..8]}.tmp";
        return new DumpDestination(new FileStream(temporaryPath, options), finalPath);
    }
}
