using System.Security.Cryptography;
using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Identity;

/// <summary>
/// Holds a value parsed from a set of files, and reloads the value when the files change. The files are polled every
/// second.
/// </summary>
/// <remarks>
/// New contents are used only after two consecutive reads agree, so that a partly written file is ignored. Invalid
/// contents leave the current value unchanged and are logged once.
/// </remarks>
internal sealed class FileReloader<T> : IDisposable
    where T : class
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly string[] _files;
    private readonly Func<string, byte[]> _readFile;
    private readonly Func<byte[][], T> _parse;
    private readonly ILogger _logger;
    private readonly ITimer _timer;
    private readonly Lock _pollLock = new();
    private volatile T _current;
    private byte[][] _loadedContents;
    private byte[][] _lastReadContents;
    private string _lastError = "";

    /// <summary>Loads the files and starts polling them.</summary>
    /// <param name="files">The paths of the files, which are parsed together.</param>
    /// <param name="readFile">Reads one file. Its exceptions must name the file in their message.</param>
    /// <param name="parse">Parses the contents of all files, given in the order of <paramref name="files"/>.</param>
    /// <param name="logger">Receives one message for each reload and for each new error.</param>
    /// <param name="time">The clock for the polling timer.</param>
    /// <exception cref="InvalidDataException">The files cannot be read or are invalid.</exception>
    public FileReloader(
        string[] files, Func<string, byte[]> readFile, Func<byte[][], T> parse, ILogger logger, TimeProvider time)
    {
        _files = files;
        _readFile = readFile;
        _parse = parse;
        _logger = new NonThrowingLogger(logger);
        try
        {
            _loadedContents = _lastReadContents = ReadFiles();
            _current = Parse(_loadedContents);
        }
        catch (Exception exception) when (IsFileError(exception))
        {
            throw new InvalidDataException(exception.Message, exception);
        }

        _timer = time.CreateTimer(static files => ((FileReloader<T>)files!).Poll(), this, Interval, Interval);
    }

    public T Current => _current;

    /// <summary>Receives the current value after every poll. The calls do not overlap, and must not throw.</summary>
    public Action<T>? OnPolled { get; init; }

    /// <summary>Stops polling the files.</summary>
    public void Dispose() => _timer.Dispose();

    private static bool IsFileError(Exception exception) => exception is IOException or UnauthorizedAccessException
        or CryptographicException or InvalidDataException or ArgumentException;

    private static bool IsSame(byte[][] one, byte[][] other) =>
        one.Zip(other).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second));

    private byte[][] ReadFiles() => [.. _files.Select(_readFile)];

    private T Parse(byte[][] content)
    {
        try
        {
            return _parse(content);
        }
        catch (Exception exception) when (IsFileError(exception))
        {
            throw new InvalidDataException($"{string.Join(", ", _files)}: {exception.Message}", exception);
        }
    }

    private void Poll()
    {
        if (!_pollLock.TryEnter()) return; // The previous poll is still running.
        try
        {
            byte[][] content = ReadFiles();
            bool isStable = IsSame(content, _lastReadContents);
            _lastReadContents = content;
            if (!isStable) return;
            if (!IsSame(content, _loadedContents))
            {
                _current = Parse(content);
                _loadedContents = content;
                IdentityLog.Reloaded(_logger, string.Join(", ", _files));
            }

            _lastError = "";
        }
        catch (Exception exception)
        {
            // Catch every exception, because an unhandled exception in a timer callback terminates the process.
            if (exception.Message != _lastError) IdentityLog.ReloadFailed(_logger, exception.Message);
            _lastError = exception.Message;
        }
        finally
        {
            OnPolled?.Invoke(_current);
            _pollLock.Exit();
        }
    }
}
