using System.Security.Cryptography;
using Microsoft.Extensions.Logging;
using Pinyon.Observation;

namespace Pinyon.Peering.Identity;

/// <summary>
/// Holds a value parsed from a set of files, and reloads the value when the files change. The files are polled every
/// second.
/// </summary>
/// <remarks>
/// New contents are used only after two consecutive reads agree, so that a partly written file is ignored. Invalid
/// contents leave the current value unchanged and are logged once.
/// </remarks>
internal sealed class WatchedFiles<T> : IDisposable
    where T : class
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly string[] _files;
    private readonly Func<string, byte[]> _open;
    private readonly Func<byte[][], T> _read;
    private readonly ILogger _logger;
    private readonly ITimer _timer;
    private readonly Lock _looking = new();
    private volatile T _current;
    private byte[][] _used;
    private byte[][] _seen;
    private string _fault = "";

    /// <summary>Loads the files and starts polling them.</summary>
    /// <param name="files">The paths of the files, which are parsed together.</param>
    /// <param name="open">Reads one file. Its exceptions must name the file in their message.</param>
    /// <param name="read">Parses the contents of all files, given in the order of <paramref name="files"/>.</param>
    /// <param name="logger">Receives one message for each reload and for each new error.</param>
    /// <param name="time">The clock for the polling timer.</param>
    /// <exception cref="InvalidDataException">The files cannot be read or are invalid.</exception>
    public WatchedFiles(
        string[] files, Func<string, byte[]> open, Func<byte[][], T> read, ILogger logger, TimeProvider time)
    {
        _files = files;
        _open = open;
        _read = read;
        _logger = new QuietLogger(logger);
        try
        {
            _used = _seen = ReadFiles();
            _current = Use(_used);
        }
        catch (Exception fault) when (IsOfFiles(fault))
        {
            throw new InvalidDataException(fault.Message, fault);
        }

        _timer = time.CreateTimer(static files => ((WatchedFiles<T>)files!).Look(), this, Interval, Interval);
    }

    public T Current => _current;

    /// <summary>Stops polling the files.</summary>
    public void Dispose() => _timer.Dispose();

    private static bool IsOfFiles(Exception fault) => fault is IOException or UnauthorizedAccessException
        or CryptographicException or InvalidDataException or ArgumentException;

    private static bool IsSame(byte[][] one, byte[][] other) =>
        one.Zip(other).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second));

    private byte[][] ReadFiles() => [.. _files.Select(_open)];

    private T Use(byte[][] content)
    {
        try
        {
            return _read(content);
        }
        catch (Exception fault) when (IsOfFiles(fault))
        {
            throw new InvalidDataException($"{string.Join(", ", _files)}: {fault.Message}", fault);
        }
    }

    private void Look()
    {
        if (!_looking.TryEnter()) return; // The previous poll is still running.
        try
        {
            byte[][] content = ReadFiles();
            bool isSettled = IsSame(content, _seen);
            _seen = content;
            if (!isSettled) return;
            if (!IsSame(content, _used))
            {
                _current = Use(content);
                _used = content;
                IdentityLog.Changed(_logger, string.Join(", ", _files));
            }

            _fault = "";
        }
        catch (Exception fault)
        {
            // Catch every exception, because an unhandled exception in a timer callback terminates the process.
            if (fault.Message != _fault) IdentityLog.NotChanged(_logger, fault.Message);
            _fault = fault.Message;
        }
        finally
        {
            _looking.Exit();
        }
    }
}
