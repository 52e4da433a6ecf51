using System.Text.Json.Serialization;
using Pinyon.Cli.Doctor.Checks;
using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;
using Spectre.Console;

namespace Pinyon.Cli.Doctor;

/// <summary>Runs the checks on the diagnoses of all members, and prints each finding with its fix.</summary>
internal sealed class DoctorCommand() : CliCommand("doctor", "Check the cluster, and say how to fix each problem.")
{
    private const string Indent = "         ";

    public override async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        ClusterInfo cluster = await context.Client.GetAsync(
            "/v1/members?diagnose=true", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
        Diagnosis diagnosis = Diagnose(cluster);
        if (context.IsJson) context.Terminal.WriteJson(diagnosis, DoctorJsonContext.Default.Diagnosis);
        else Print(context.Terminal.Console, diagnosis);
        return diagnosis.Healthy ? ExitCode.Success : ExitCode.ProblemsFound;
    }

    // To add a check, write a pure function in the folder Checks, and add a row here and in docs/server/cli.md.
    private static Diagnosis Diagnose(ClusterInfo cluster)
    {
        CheckResult[] checks =
        [
            Run("reachability", ReachabilityCheck.Run),
            Run("health", HealthCheck.Run),
            Run("member lists", MemberListCheck.Run),
            Run("versions", VersionCheck.Run),
            Run("node settings", NodeSettingsCheck.Run),
            Run("group settings", GroupSettingsCheck.Run),
            Run("clocks", ClockCheck.Run),
            Run("certificates", CertificateCheck.Run),
            Run("file descriptors", FileDescriptorCheck.Run),
            Run("memory", MemoryCheck.Run),
            Run("leave duration", LeaveDurationCheck.Run),
            Run("replicas", ReplicaCheck.Run),
        ];
        return new Diagnosis(cluster.GetReports().Count(), checks);

        CheckResult Run(string name, Func<ClusterInfo, IEnumerable<Finding>> check) =>
            new(name, [.. check(cluster).OrderByDescending(finding => finding.Severity)]);
    }

    private static void Print(IAnsiConsole console, Diagnosis diagnosis)
    {
        // Print the passed checks first, so that the findings stay visible at the bottom of a small window.
        List<TextLine> lines = [];
        foreach (CheckResult check in diagnosis.Checks.Where(check => check.Findings.Count == 0))
        {
            lines.Add(new TextLine(CreateLabel("ok", Color.Green), check.Name));
        }

        foreach (CheckResult check in diagnosis.Checks)
        {
            foreach (Finding finding in check.Findings)
            {
                lines.Add(TextLine.Empty);
                lines.AddRange(TextLine.Wrap(console, GetLabel(finding.Severity), $"{check.Name}: {finding.Message}"));
                lines.AddRange(TextLine.Wrap(console, StyledText.Bold($"{Indent}Fix: "), finding.Fix));
            }
        }

        TextLine.WriteAll(console, [.. lines, TextLine.Empty, new TextLine(Summarize(diagnosis))]);
    }

    private static StyledText GetLabel(Severity severity) => severity switch
    {
        Severity.Error => CreateLabel("error", Color.Red),
        Severity.Warning => CreateLabel("warning", Color.Olive),
        _ => CreateLabel("note", Color.Teal),
    };

    private static StyledText CreateLabel(string text, Color color) => new(text.PadRight(Indent.Length), color);

    private static string Summarize(Diagnosis diagnosis)
    {
        string problems = diagnosis.Healthy
            ? "no problems"
            : $"{Format.Count(diagnosis.Errors, "error", "errors")} and "
                + Format.Count(diagnosis.Warnings, "warning", "warnings");
        return $"Checked {Format.Count(diagnosis.CheckedMembers, "member", "members")}, and found {problems}.";
    }
}

/// <summary>The source-generated JSON serializer context for the output of <c>pinyon doctor --json</c>.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Diagnosis))]
internal sealed partial class DoctorJsonContext : JsonSerializerContext;
