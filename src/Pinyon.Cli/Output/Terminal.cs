using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Win32.SafeHandles;
using Pinyon.Primitives;
using Spectre.Console;
using SystemConsole = System.Console;

namespace Pinyon.Cli.Output;

/// <summary>The standard streams of the process, each of which is a terminal, a pipe or a file.</summary>
/// <remarks>Spectre.Console is initialized on first use, so that commands without tables start quickly.</remarks>
internal sealed class Terminal(Stream input, Stream output, Stream error)
{
    public Stream Input => input;

    /// <summary>Standard output for binary data. The stream is not buffered.</summary>
    public Stream Output { get; } = output;

    /// <summary>Standard error for binary data.</summary>
    public Stream ErrorOutput { get; } = error;

    public TextWriter Out { get; } = CreateWriter(output);

    public TextWriter Error { get; } = TextWriter.Synchronized(CreateWriter(error));

    public bool IsInputTerminal { get; init; }

    public bool IsOutputTerminal { get; init; }

    public bool IsErrorTerminal { get; init; }

    /// <summary>Returns the current size of the terminal's window in characters.</summary>
    public Func<(int Width, int Height)> GetSize { get; init; } =
        () => (SystemConsole.WindowWidth, SystemConsole.WindowHeight);

    /// <summary>Returns the next key that the user has pressed, without waiting, or null if there is none.</summary>
    public Func<char?> ReadKey { get; init; } = () => null;

    /// <summary>Returns the value of an environment variable, such as NO_COLOR, or null.</summary>
    public Func<string, string?> GetVariable { get; init; } = Environment.GetEnvironmentVariable;

    /// <summary>Renders tables and colors on standard output.</summary>
    public IAnsiConsole Console => field ??= CreateConsole(Out, IsOutputTerminal);

    /// <summary>Renders progress bars on standard error.</summary>
    public IAnsiConsole ErrorConsole => field ??= CreateConsole(Error, IsErrorTerminal);

    public static Terminal FromProcess()
    {
        // A Windows console would decode the output in a legacy code page.
        if (OperatingSystem.IsWindows()) SystemConsole.OutputEncoding = Encoding.UTF8;

        Stream input = OpenUnlessClosed(SystemConsole.OpenStandardInput);
        Stream error = OpenUnlessClosed(SystemConsole.OpenStandardError);
        return new Terminal(input, OpenUnlessClosed(OpenOutput), error)
        {
            IsInputTerminal = !SystemConsole.IsInputRedirected,
            IsOutputTerminal = !SystemConsole.IsOutputRedirected,
            IsErrorTerminal = !SystemConsole.IsErrorRedirected,
            ReadKey = () => !SystemConsole.IsInputRedirected && SystemConsole.KeyAvailable
                ? SystemConsole.ReadKey(intercept: true).KeyChar
                : null,
        };
    }

    /// <summary>Writes a value to standard output as one line of JSON.</summary>
    public void WriteJson<T>(T value, JsonTypeInfo<T> type) => WriteJsonLines(Output, [value], type);

    /// <summary>Writes an error or a warning to standard error. Control characters are escaped.</summary>
    /// <param name="message">One line that describes the problem.</param>
    /// <param name="hint">A second line that tells the user what to do, or null.</param>
    public void Warn(string message, string? hint = null)
    {
        try
        {
            Error.WriteLine($"pinyon: {SafeText.Escape(message)}");
            if (hint is not null) Error.WriteLine(SafeText.Escape(hint));
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Standard error is closed or its disk is full, so only the exit code can report the problem.
        }
    }

    /// <summary>Writes each value to a stream as one line of JSON.</summary>
    public static void WriteJsonLines<T>(Stream destination, IEnumerable<T> values, JsonTypeInfo<T> type)
    {
        // The relaxed encoder keeps non-ASCII text readable, but also passes direction overrides through.
        var lines = new ArrayBufferWriter<byte>();
        using var writer = new Utf8JsonWriter(lines, new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping });
        foreach (T value in values)
        {
            JsonSerializer.Serialize(writer, value, type);
            writer.Reset();
            lines.Write("\n"u8);
        }

        string json = SafeText.EscapeJsonLines(Encoding.UTF8.GetString(lines.WrittenSpan));
        destination.Write(Encoding.UTF8.GetBytes(json));
    }

    private static StreamWriter CreateWriter(Stream stream) =>
        new(stream, new UTF8Encoding(false), bufferSize: 8 << 10, leaveOpen: true) { AutoFlush = true, NewLine = "\n" };

    /// <summary>Opens a standard stream. A stream that the parent process has closed acts like /dev/null.</summary>
    private static Stream OpenUnlessClosed(Func<Stream> open)
    {
        try
        {
            return open();
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            return Stream.Null;
        }
    }

    private static Stream OpenOutput()
    {
        if (OperatingSystem.IsWindows() || !SystemConsole.IsOutputRedirected) return SystemConsole.OpenStandardOutput();

        // The console's stream ignores a closed pipe, so "pinyon scan | head" would scan all keys. FileStream reports
        // that error. It is unsuitable for files, because it does not advance the offset that the shell shares.
        var stream = new FileStream(new SafeFileHandle(1, ownsHandle: false), FileAccess.Write, bufferSize: 0);
        return stream.CanSeek ? SystemConsole.OpenStandardOutput() : stream;
    }

    private IAnsiConsole CreateConsole(TextWriter writer, bool isTerminal)
    {
        bool hasAnsi = isTerminal && GetVariable("TERM") != "dumb";
        bool hasColor = hasAnsi && string.IsNullOrEmpty(GetVariable("NO_COLOR"));
        return AnsiConsole.Create(new AnsiConsoleSettings
        {
            Out = new ConsoleOutput(writer, isTerminal, GetSize),
            Ansi = hasAnsi ? AnsiSupport.Yes : AnsiSupport.No,
            ColorSystem = hasColor ? ColorSystemSupport.Standard : ColorSystemSupport.NoColors,
            Interactive = hasAnsi ? InteractionSupport.Yes : InteractionSupport.No,

            // The default enrichers turn on colors in CI systems, even for pipes.
            Enrichment = new ProfileEnrichment { UseDefaultEnrichers = false },
        });
    }
}

/// <summary>Tells Spectre.Console where to write, and how much space is available.</summary>
internal sealed class ConsoleOutput(TextWriter writer, bool isTerminal, Func<(int Width, int Height)> getSize)
    : IAnsiConsoleOutput
{
    /// <summary>The size of a pipe or file. It is large, so that no line is wrapped or cut off.</summary>
    private const int UnlimitedSize = 1_000;

    public TextWriter Writer => writer;

    public bool IsTerminal => isTerminal;

    public int Width => isTerminal ? OrDefault(getSize().Width, 80) : UnlimitedSize;

    public int Height => isTerminal ? OrDefault(getSize().Height, 24) : UnlimitedSize;

    public void SetEncoding(Encoding encoding)
    {
        // The output is always UTF-8.
    }

    // Some terminals, such as serial consoles, report a size of zero.
    private static int OrDefault(int size, int defaultSize) => size > 0 ? size : defaultSize;
}
