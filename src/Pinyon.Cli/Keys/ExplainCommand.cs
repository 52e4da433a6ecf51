using Pinyon.Cli.Client;
using Pinyon.Cli.Output;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary><c>pinyon explain</c>: shows which nodes store a key, and the state of its entry.</summary>
internal sealed class ExplainCommand()
    : KeyCommand("explain", "Show which node owns a key, and its entry or why it has none.")
{
    protected override async Task<ExitCode> RunAsync(
        CommandContext context, byte[] key, CancellationToken cancellationToken)
    {
        KeyReport report = await context.Client.GetAsync(
            ApiPath.Key(context.Group, key, "explain"), RestJsonContext.Default.KeyReport, cancellationToken);
        if (context.IsJson)
        {
            context.Terminal.WriteJson(report, RestJsonContext.Default.KeyReport);
            return ExitCode.Success;
        }

        (string Label, string? Text)[] rows =
        [
            ("Key", key is [] ? "(the empty key)" : SafeText.EscapeKey(key)),
            ("Group", context.Group),
            ("Slot", $"{report.Slot}"),
            ("Owner", report.Owner),
            ("Replicas", Join(report.Replicas)),
            ("Fallback", Join(report.FallbackNodes)),
            ("Entry", report.Found ? $"version {report.Version}" : DescribeMiss(report)),
            ("Type", report.Type),
            ("Size", report.Length is { } length ? Quantity.FormatSize(length) : null),
            ("Tags", report.Tags is { } tags ? Join(tags) : null),
            ("Written", report.AgeMs is { } age ? $"{FormatMilliseconds(age)} ago" : null),
            ("Expires", report.TtlMs is { } timeToLive ? $"in {FormatMilliseconds(timeToLive)}" : null),
            ("Hot", report.Hot ? "yes" : "no"),
            ("Cached on", report.NearCacheHolders.Count > 0 ? Join(report.NearCacheHolders) : null),
        ];
        foreach ((string label, string? text) in rows)
        {
            if (text is not null) context.Terminal.Out.WriteLine($"{label,-10} {SafeText.Escape(text)}");
        }

        return ExitCode.Success;
    }

    private static string DescribeMiss(KeyReport report)
    {
        // The owner remembers removals in whole seconds.
        string time = FormatMilliseconds(Math.Max(report.MissingForMs ?? 0, 1000));
        return report switch
        {
            { CachedAsNotFound: true } => "none: cached as not found at the origin",
            { ServedStale: true } => $"expired about {time} ago, and served as stale",
            { Stale: true } => $"expired about {time} ago, and kept in case its next load fails",
            { MissCause: null } => "none",
            { MissCause: "no_record" } => $"none: no record in the last {time}",
            { MissCause: "dropped" } => $"none: dropped after an outage about {time} ago",
            { MissCause: "owner_changed" } => $"none: its owner failed about {time} ago, and left no copy",
            _ => $"none: {report.MissCause} about {time} ago",
        };
    }

    private static string Join(IReadOnlyList<string> names) => names.Count > 0 ? string.Join(", ", names) : "none";

    private static string FormatMilliseconds(long milliseconds) =>
        Format.Duration(TimeSpan.FromMilliseconds(milliseconds));
}
