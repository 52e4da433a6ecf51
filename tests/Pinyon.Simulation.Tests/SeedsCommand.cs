using System.Globalization;

namespace Pinyon.Simulation.Tests;

/// <summary>The <c>seeds</c> command, which runs simulations in parallel and shows progress and failures.</summary>
internal static class SeedsCommand
{
    private const string Usage = """
        Usage: seeds [COUNT] [--from SEED] [--world NAME] [--threads N]

        Runs a world for each of COUNT seeds (1,000), from SEED (1) on; with a NAME,
        those seeds alone whose world has it in its name. A seed that fails is
        printed with what it takes to understand it. Exit code 0 if none did.
        From seed 1000000 on, clients use HybridCache. From 2000000 on, every change
        of members meets another fault. From 3000000 on, members have zones, and from
        4000000 on, they have different group settings instead.
        PINYON_TRACE=KEY prints all calls between members, with what they say of KEY.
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
            Console.Error.WriteLine(Usage);
            return 2;
        }

        string world = named.GetValueOrDefault("--world", "");
        int from = int.Parse(named.GetValueOrDefault("--from", "1"), CultureInfo.InvariantCulture);
        int threads = int.Parse(
            named.GetValueOrDefault("--threads", $"{Environment.ProcessorCount}"), CultureInfo.InvariantCulture);
        var seeds = new SeedRun(
            Enumerable.Range(from, int.MaxValue - from)
                .Where(seed => Worlds.Of(seed).Name.Contains(world, StringComparison.OrdinalIgnoreCase))
                .Take(count),
            count);
        Console.CancelKeyPress += (_, press) =>
        {
            press.Cancel = true;
            seeds.Stop();
        };
        seeds.Start(threads);
        Show(seeds);
        Console.WriteLine(seeds.Summary(threads));
        return seeds.Failures.IsEmpty ? 0 : 1;
    }

    private static bool TryRead(string[] options, out int count, out Dictionary<string, string> named)
    {
        named = [];
        count = 1000;
        int first = options.Length % 2;
        for (int i = first; i < options.Length; i += 2) named[options[i]] = options[i + 1];
        return named.Keys.All(name => name is "--from" or "--world" or "--threads")
            && named.All(option => option.Key is "--world" || int.TryParse(option.Value, out _))
            && (first == 0 || int.TryParse(options[0], out count))
            && (!named.TryGetValue("--world", out string? world)
                || Worlds.Names.Any(name => name.Contains(world, StringComparison.OrdinalIgnoreCase)));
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
                Console.WriteLine($"{(isTerminal ? "\r\e[K" : "")}{failure.Message}\n");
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
