using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Reports;
using Pinyon.HitRates.Runs;
using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates;

/// <summary>Runs the traces with the given options and writes the results.</summary>
internal static class HitRatesProgram
{
    private const int Done = 0;
    private const int BadOptions = 2;

    public static int Run(HitRatesOptions options)
    {
        List<string> errors = [.. Validate(options)];
        if (errors.Count > 0)
        {
            foreach (string error in errors) Console.Error.WriteLine(error);
            return BadOptions;
        }

        List<TraceResult> results = [];
        List<(string Policy, GapClosed? Sum)> sums = [];
        for (int i = 0; i < options.Runs; i++)
        {
            var reference = ReferenceTable.Read(Path.Combine(AppContext.BaseDirectory, "reference.csv"));
            results = RunOnce(options with { Seed = options.Seed + i }, reference);
            sums.AddRange(GapClosed.ByPolicy(results, reference));
        }

        if (options.Runs > 1) Console.Write(ResultText.Spread(sums));
        if (options.CsvFile is { } csv) File.WriteAllText(csv, ResultCsv.Format(results, options.Driver));
        return Done;
    }

    private static List<TraceResult> RunOnce(HitRatesOptions options, ReferenceTable reference)
    {
        var run = new TraceRun(options, reference);
        List<TraceResult> results = [];
        foreach (TraceResult result in run.GetResults())
        {
            results.Add(result);
            Console.WriteLine(ResultText.Line(result, reference));
        }

        Console.WriteLine();
        Console.Write(ResultText.Summary(GapClosed.ByPolicy(results, reference)));
        return results;
    }

    private static IEnumerable<string> Validate(HitRatesOptions options)
    {
        bool exists = Directory.Exists(options.Folder);
        if (!exists || TraceFile.Names(options.Folder).Count == 0)
        {
            yield return $"--traces {options.Folder}: there is no such folder, or no trace in it.";
        }

        foreach (string name in options.Policies.Except(CacheKinds.Names, StringComparer.Ordinal))
        {
            yield return $"--policies {name}: unknown policy.";
        }

        if (options.Runs < 1) yield return "--runs: how often, 1 or more.";
        if (options.Jobs < 1) yield return "--jobs: a number of cells, 1 or more.";
        if (options.Shards != 0 && !int.IsPow2(options.Shards)) yield return "--shards: a power of two, or 0.";
        if (options.Sizes.Any(size => size < 1)) yield return "--sizes: a size is a number of entries, 1 or more.";
    }
}
