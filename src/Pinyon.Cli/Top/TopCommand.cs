using System.CommandLine;
using System.Text.Json.Serialization;
using Pinyon.Cli.Output;
using Spectre.Console;

namespace Pinyon.Cli.Top;

/// <summary>Shows the cluster's activity, on a full screen in a terminal and otherwise sample by sample.</summary>
internal sealed class TopCommand : CliCommand
{
    private static readonly TimeSpan DefaultInterval = TimeSpan.FromSeconds(1);

    /// <summary>The shortest interval. Every sample makes every member create a report.</summary>
    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(100);

    private readonly Option<TimeSpan?> _interval = Duration("--interval", "The time between samples. Default: 1s.");

    private readonly Option<string?> _count = TextOption("--count", "number", "Print this many samples, and exit.");

    public TopCommand()
        : base("top", "Show live rates, memory and hot keys of the whole cluster.")
    {
        Add(_interval);
        Add(_count);
    }

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        int? count = ReadCount(context.Arguments);
        TimeSpan interval = context.Arguments.GetValue(_interval) ?? DefaultInterval;
        if (interval < MinInterval) throw new CommandException(ExitCode.Usage, "--interval must be at least 100ms.");

        TopPoller poller = await TopPoller.StartAsync(context, interval, cancellationToken);
        if (count is null && !context.IsJson && context.Terminal.Console.Profile.Capabilities.Interactive)
        {
            await new TopScreen(context, poller).RunAsync(cancellationToken);
            return ExitCode.Success;
        }

        for (long polls = 0; count is null || polls < count; polls++)
        {
            await poller.PollAsync(cancellationToken);
            if (poller.Error is { } error) context.Terminal.Warn(error.Message);
            else Print(context, poller.Sample);
        }

        return poller.Error?.ExitCode ?? ExitCode.Success;
    }

    private int? ReadCount(ParseResult arguments)
    {
        if (arguments.GetValue(_count) is not { } text) return null;
        return int.TryParse(text, provider: null, out int count) && count > 0
            ? count
            : throw new CommandException(ExitCode.Usage, $"--count is '{text}', but must be a positive number.");
    }

    private static void Print(CommandContext context, TopSample sample)
    {
        if (context.IsJson)
        {
            context.Terminal.WriteJson(sample, TopJsonContext.Default.TopSample);
            return;
        }

        IAnsiConsole console = context.Terminal.Console;
        IEnumerable<TextLine> tables = TopLayout.Render(sample, console.Profile.Width, height: int.MaxValue);
        TextLine.WriteAll(console, [new($"{sample.Time:yyyy-MM-dd HH:mm:ss}"), .. tables, TextLine.Empty]);
    }
}

/// <summary>The source-generated JSON serializer context for the output of <c>pinyon top --json</c>.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(TopSample))]
internal sealed partial class TopJsonContext : JsonSerializerContext;
