using System.Globalization;

namespace Pinyon.Simulation.Tests;

/// <summary>The <c>seeds</c> command, which runs simulations in parallel and shows progress and failures.</summary>
internal static class SeedsCommand
{
    private const string Usage = """
        Usage: seeds [COUNT] [--from SEED] [--kind NAME] [--threads N] [--trace KEY]

        Runs a world for each of COUNT seeds (1,000), from SEED (1) on. With --kind, runs
        only the seeds of that kind or, if no kind has exactly that NAME, of the kinds
        whose names contain it. The names "large" and "starved" select such clusters of
        every kind. "return" and "outage" select the worlds that check the guarantees for
        returns and for updates.
        Prints a line for each failing seed and for each kind.
        With a COUNT of 1, explains the failure; --trace then prints the nodes' logs, all
        calls between members with what they say of KEY, and the history of KEY.
        The exit code is 0 if no seed failed.
        """;

    private const int BarWidth = 30;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(250);

    /// <summary>The interval between progress lines when the output is not a terminal.</summary>
    private static readonly TimeSpan NonTerminalStep = TimeSpan.FromSeconds(10);

    /// <returns>The exit code.</returns>
    public static int Run(string[] options)
    {
        if (!TryRead(options, out int count, out Dictionary<string, string> named))
        {
            Console.Error.WriteLine($"{Usage}\n\nKinds: {string.Join(", ", Worlds.Names)}");
            return 2;
        }

        MessageText.Key = named.GetValueOrDefault("--trace");
        int from = int.Parse(named.GetValueOrDefault("--from", "1"), CultureInfo.InvariantCulture);
        int threads = int.Parse(
            named.GetValueOrDefault("--threads", $"{Environment.ProcessorCount}"), CultureInfo.InvariantCulture);
        var seeds = new SeedRun(Worlds.FindSeeds(from, named.GetValueOrDefault("--kind", "")).Take(count), count);
        Console.CancelKeyPress += (_, press) =>
        {
            press.Cancel = true;
            seeds.Stop();
        };
        seeds.Start(threads);
        Show(seeds);
        foreach (string line in seeds.SummarizeKinds()) Console.WriteLine(line);
        Console.WriteLine(seeds.Summary(threads));
        return seeds.Failures.IsEmpty ? 0 : 1;
    }

    private static bool TryRead(string[] options, out int count, out Dictionary<string, string> named)
    {
        named = [];
        count = 1000;
        int first = options.Length % 2;
        for (int i = first; i < options.Length; i += 2) named[options[i]] = options[i + 1];
        return named.Keys.All(name => name is "--from" or "--kind" or "--threads" or "--trace")
            && named.All(option => option.Key is "--kind" or "--trace" || int.TryParse(option.Value, out _))
            && (first == 0 || int.TryParse(options[0], out count))
            && Worlds.FindSeeds(from: 1, named.GetValueOrDefault("--kind", "")).Any();
    }

    private static void Show(SeedRun seeds)
    {
        bool isTerminal = !Console.IsOutputRedirected;
        int shown = 0;
        bool isOver = false;
        while (!isOver)
        {
            isOver = seeds.Wait(isTerminal ? Step : NonTerminalStep);
            foreach (SimulationException failure in seeds.Failures.Skip(shown))
            {
                if (isTerminal) Console.Write("\r\e[K");
                Console.WriteLine(seeds.Count == 1 ? failure.Message : failure.Headline);
                shown++;
            }

            int full = (int)((long)BarWidth * seeds.Done / Math.Max(1, seeds.Count));
            string bar = $"[{new string('#', full)}{new string('.', BarWidth - full)}] "
                + $"{seeds.Done:N0} of {seeds.Count:N0} seeds, {shown} failed, {seeds.Elapsed.TotalSeconds:N0} s";
            Console.Write(isTerminal ? $"\r\e[K{bar}" : $"{bar}\n");
        }

        if (isTerminal) Console.WriteLine();
    }
}
