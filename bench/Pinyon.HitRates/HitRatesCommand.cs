using System.CommandLine;
using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Streams;

namespace Pinyon.HitRates;

/// <summary>Defines the command-line options of the hit ratio simulator, with their defaults and help texts.</summary>
internal sealed class HitRatesCommand
{
    private readonly Option<string> _traces = new("--traces")
    {
        Description = "Folder with *.keys.zzd.gz, which bench/traces/convert.py creates",
        HelpName = "DIR",
        Required = true,
    };

    private readonly Option<string?> _policies = new("--policies")
    {
        Description = $"Which to run; all if absent: {string.Join(' ', CacheKinds.Names)}",
        HelpName = "NAME[,NAME...]",
    };

    private readonly Option<string?> _sizes = new("--sizes")
    {
        Description = "Entries in the cache; those of reference.csv if absent",
        HelpName = "N[,N...]",
    };

    private readonly Option<string?> _trace = new("--trace")
    {
        Description = "Which traces; all of the folder if absent",
        HelpName = "NAME[,NAME...]",
    };

    private readonly Option<string> _driver = new("--driver")
    {
        Description = "The cache to simulate. policy: the policy alone, limited by entries. store: the whole "
            + "store, limited by entries. store-bytes: the whole store, with a byte budget for that many entries of "
            + "the trace's mean size (100 bytes if unknown); this needs 5,000 entries or more, and computes LRU and "
            + "the optimum for the same budget",
        HelpName = string.Join('|', CacheDrivers.Names),
        DefaultValueFactory = _ => CacheDrivers.NameOf(CacheDriver.Policy),
    };

    private readonly Option<int> _shards = new("--shards")
    {
        Description = "The number of shards, a power of two; 0 uses the store's default",
        HelpName = "N",
    };

    private readonly Option<int> _jobs = new("--jobs")
    {
        Description = "The number of simulations to run in parallel",
        HelpName = "N",
        DefaultValueFactory = _ => Environment.ProcessorCount,
    };

    private readonly Option<int> _seed = new("--seed")
    {
        Description = "Changes the hashes of the keys; figures should hardly depend on it",
        HelpName = "N",
    };

    private readonly Option<int> _runs = new("--runs")
    {
        Description = "Repeat with this many seeds, and print the mean and the range; --out gets the last run",
        HelpName = "N",
        DefaultValueFactory = _ => 1,
    };

    private readonly Option<int> _minSize = new("--fewest")
    {
        Description = "Skip cache sizes below this number of entries",
        HelpName = "N",
    };

    private readonly Option<string?> _out = new("--out")
    {
        Description = "Write the miss ratios to this file, in the format of reference.csv",
        HelpName = "FILE.csv",
    };

    /// <summary>Builds the command.</summary>
    /// <param name="run">Runs the simulation with the parsed options, and returns the exit code.</param>
    public HitRatesCommand(Func<HitRatesOptions, int> run)
    {
        _driver.AcceptOnlyFromAmong([.. CacheDrivers.Names]);
        Root = new RootCommand(
            "Replays request traces through the eviction policies and prints the miss ratios. Exit code 0: done; "
            + "2: bad options, or nothing to read.")
        {
            _traces, _policies, _sizes, _trace, _driver, _shards, _jobs, _seed, _runs, _minSize, _out,
            new StreamsCommand().Command,
        };
        Root.SetAction(parsed => run(Read(parsed)));
    }

    public RootCommand Root { get; }

    private static string[] Split(string? list) =>
        list?.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) ?? [];

    private HitRatesOptions Read(ParseResult parsed) => new()
    {
        Folder = parsed.GetValue(_traces)!,
        Policies = Split(parsed.GetValue(_policies)),
        Sizes = [.. Split(parsed.GetValue(_sizes)).Select(size => int.TryParse(size, out int entries) ? entries : 0)],
        Traces = Split(parsed.GetValue(_trace)),
        Driver = CacheDrivers.Parse(parsed.GetValue(_driver)!),
        Shards = parsed.GetValue(_shards),
        Jobs = parsed.GetValue(_jobs),
        Seed = parsed.GetValue(_seed),
        Runs = parsed.GetValue(_runs),
        MinSize = parsed.GetValue(_minSize),
        CsvFile = parsed.GetValue(_out),
    };
}
