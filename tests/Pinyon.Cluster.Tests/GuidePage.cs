using System.Text.RegularExpressions;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs the commands of a page in docs unchanged, and checks the output that the page shows.</summary>
/// <remarks>
/// Each section runs as a separate script that starts with the commands of the page's first section. Pages use fixed
/// ports, so the script gets its own network namespace and /etc/hosts if the machine allows that.
/// </remarks>
internal sealed partial class GuidePage
{
    private const string Mark = "@@ ";

    private static readonly string[] Unshare = ["unshare", "--map-root-user", "--mount", "--net"];

    private readonly string[] _sections;

    /// <inheritdoc cref="Read" />
    public GuidePage(string name, string? from = null, string? until = null)
        : this(Headings().Split(Read(name, from, until)))
    {
    }

    private GuidePage(string[] sections) =>
        _sections = Array.FindAll(sections, section => ShownCommand.In(section).Length > 0);

    /// <summary>The sections with commands, after the first one.</summary>
    public IEnumerable<string> Titles => _sections.Skip(1).Select(TitleOf);

    /// <summary>Whether standard error is part of the checked output.</summary>
    public bool ShowsErrors { get; init; }

    /// <summary>Shell commands that prepare the working directory before the page's commands run.</summary>
    public string Preparation { get; init; } = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Reads a page, or a part of it whose commands are independent of the other parts.</summary>
    /// <param name="name">The page's path under docs/.</param>
    /// <param name="from">The title of the part's first top-level section.</param>
    /// <param name="until">The title of the first top-level section after the part.</param>
    public static string Read(string name, string? from = null, string? until = null)
    {
        string text = File.ReadAllText(Path.Combine(RunScript.Root, "docs", name));
        return text[(from is null ? 0 : StartOf(from))..(until is null ? text.Length : StartOf(until))];

        int StartOf(string title) => text.IndexOf($"\n## {title}\n", StringComparison.Ordinal);
    }

    /// <summary>Returns a page with one console block: commands after "$ ", each followed by its output.</summary>
    public static GuidePage FromConsole(string block, string preparation = "") =>
        new([$"```console\n{block}\n```"]) { Preparation = preparation };

    /// <summary>Runs the first section, followed by the sections with the given titles.</summary>
    public async Task TypeAsync(params IEnumerable<string> titles)
    {
        string text = _sections[0] + string.Concat(titles.Select(title => _sections.Single(s => TitleOf(s) == title)));
        bool isApart = await CanUnshareAsync();
        Tier.RequireProgram("curl");
        if (text.Contains("python3 ")) Tier.RequireProgram("python3");
        if (text.Contains("$ etcd ")) Tier.RequireProgram("etcd");
        Assert.SkipWhen(text.Contains("/etc/hosts") && !isApart, "This machine does not allow mount namespaces.");
        await using FileStream? turn = isApart ? null : await RunScript.ReservePortsAsync();

        ShownCommand[] commands = ShownCommand.In(text);
        string[] answers = $"\n{await RunAsync(commands, isApart)}".Split($"\n{Mark}")[1..];
        for (int i = 0; i < commands.Length; i++)
        {
            answers.Length.ShouldBeGreaterThan(i + 1, $"$ {commands[i].Line}\n--- did not end");
            commands[i].ShouldHavePrinted(answers[i]);
        }
    }

    private static string TitleOf(string section) => section.Split('\n')[0];

    private static async Task<bool> CanUnshareAsync()
    {
        await using var attempt = RunningProcess.Start("env", [.. Unshare, "ip", "link", "set", "lo", "up"]);
        return await attempt.ExitAsync(Cancellation) == 0;
    }

    private async Task<string> RunAsync(ShownCommand[] commands, bool isApart)
    {
        string directory = Directory.CreateTempSubdirectory("pinyon-page-").FullName;
        try
        {
            // Keep the programs out of the working directory, in which a page may create a folder named "pinyon".
            Directory.CreateDirectory(Path.Combine(directory, ".bin"));
            await WriteProgramAsync(".bin/pinyon-server", $"exec {string.Join(' ', ServerNode.Command)} \"$@\"");
            await WriteProgramAsync(".bin/pinyon", $"exec {string.Join(' ', CliProgram.Command)} \"$@\"");
            await WriteProgramAsync(".bin/sudo", "exec \"$@\"");
            await WriteProgramAsync("page", ScriptOf(commands, isApart));

            // If a command hangs, "timeout" also stops the nodes.
            await using var page = RunningProcess.Start("timeout", [
                "--signal=KILL", "200", .. isApart ? Unshare : [], "env", "--chdir", directory, $"TMPDIR={directory}",
                "bash", "page",
            ]);
            page.WaitTimeout = TimeSpan.FromMinutes(4);
            await page.ExitAsync(Cancellation);
            string errors = await File.ReadAllTextAsync(Path.Combine(directory, "errors"), Cancellation);
            TestContext.Current.TestOutputHelper?.WriteLine($"{page.Output}\n{errors}");
            return page.Output;
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }

        Task WriteProgramAsync(string program, string script) =>
            File.WriteAllTextAsync(Path.Combine(directory, program), $"#!/usr/bin/env bash\n{script}\n", Cancellation);
    }

    /// <summary>
    /// Returns one script for the commands, which prints a marker line before each command and after the last.
    /// </summary>
    private string ScriptOf(ShownCommand[] commands, bool isApart) =>
        $"""
        trap 'kill -KILL $(jobs -p); wait' EXIT
        PATH=$PWD/.bin:$PATH
        chmod +x .bin/*
        {(isApart ? "ip link set lo up; cp /etc/hosts hosts; mount --bind hosts /etc/hosts" : "")}
        {Preparation}
        exec 2>errors {(ShowsErrors ? "2>&1" : "")}
        {string.Concat(commands.Select(command => $"printf '\\n{Mark}\\n'\n{command.Line}\n"))}
        printf '\n{Mark}\n'
        """;

    [GeneratedRegex("^##+ ", RegexOptions.Multiline, 1000)]
    private static partial Regex Headings();
}
