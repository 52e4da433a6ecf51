using System.Security.Cryptography;
using Microsoft.Extensions.Logging;

namespace Pinyon.Configuration;

/// <summary>
/// Holds a value parsed from a set of files, and reloads the value when the files change. The files are polled every
/// second.
/// </summary>
/// <remarks>
/// New contents, or a failure to read them, count only after two consecutive reads agree, so that a file that is being
/// saved is ignored. Unusable files leave the current value unchanged, unless <see cref="OnUnusable"/> replaces it.
/// </remarks>
internal sealed class FileReloader<T> : IDisposable
    where T : class
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly string[] _files;
    private readonly Func<string, byte[]> _readFile;
    private readonly Func<byte[][], T> _parse;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly ITimer _timer;
    private volatile T _current;
    private volatile string? _error;

    /// <summary>The contents from which the current value was parsed, or null if it is a replacement.</summary>
    private byte[][]? _loadedContents;

    /// <summary>The contents at the previous poll, or null if the files could not be read.</summary>
    private byte[][]? _lastReadContents;
    private bool _isPolling;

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
        _time = time;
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

    /// <summary>
    /// The timestamp of the latest poll that has read other contents than the poll before it, or null if none has. Read
    /// it in <see cref="OnPolled"/>.
    /// </summary>
    public long? ChangedAt { get; private set; }

    /// <summary>Why the changed files cannot be used, for health reports, or null if they are in use.</summary>
    public string? Problem => _error is { } error
        ? $"A changed credential file cannot be used, so the previous credentials stay in effect: {error.TrimEnd('.')}."
        : null;

    /// <summary>
    /// Receives each new error instead of the log, and returns the value that replaces the current one. It must not
    /// throw.
    /// </summary>
    public Func<string, T>? OnUnusable { get; init; }

    /// <summary>Receives the current value after every poll. The calls do not overlap, and must not throw.</summary>
    public Action<T>? OnPolled { get; init; }

    /// <summary>Stops polling the files.</summary>
    public void Dispose() => _timer.Dispose();

    private static bool IsFileError(Exception exception) => exception is IOException or UnauthorizedAccessException
        or CryptographicException or InvalidDataException or ArgumentException;

    private static bool IsSame(byte[][] one, byte[][]? other) =>
        other is not null && one.Zip(other).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second));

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
        if (Interlocked.Exchange(ref _isPolling, true)) return; // The previous poll is still running.
        byte[][]? previous = _lastReadContents;
        _lastReadContents = null;
        try
        {
            byte[][] content = _lastReadContents = ReadFiles();
            if (!IsSame(content, previous))
            {
                ChangedAt = _time.GetTimestamp();
                return;
            }

            if (!IsSame(content, _loadedContents))
            {
                _current = Parse(content);
                _loadedContents = content;
                ReloadLog.Reloaded(_logger, string.Join(", ", _files));
            }

            _error = null;
        }
        catch (Exception exception)
        {
            // Catch every exception, because an unhandled exception in a timer callback terminates the process.
            bool isFirstFailedRead = previous is not null && _lastReadContents is null;
            if (!isFirstFailedRead) HandleError(exception.Message);
        }
        finally
        {
            OnPolled?.Invoke(_current);
            Volatile.Write(ref _isPolling, false);
        }
    }

    private void HandleError(string error)
    {
        if (error == _error) return;
        _error = error;
        if (OnUnusable is null)
        {
            ReloadLog.ReloadFailed(_logger, error);
            return;
        }

        _current = OnUnusable(error);
        _loadedContents = null;
    }
}
