using System.CommandLine;
using Pinyon.Load.Hostile;
using Pinyon.Load.Keys;

namespace Pinyon.Load.Options;

/// <summary>Defines the command-line options of the load generator, with their defaults and help texts.</summary>
internal sealed class LoadCommand
{
    private readonly Option<Uri[]?> _http = new("--http")
    {
        Description = "Nodes to load over HTTP (SDCS API); each request goes to a random one",
        HelpName = "URL[,URL...]",
        CustomParser = ValueReaders.Urls,
    };

    private readonly Option<string[]?> _peer = new("--peer")
    {
        Description = "Members to load with peer requests, each answered from its own store. Also writes keys there "
            + "that other members own: not for clusters in use",
        HelpName = "HOST:PORT[,...]",
        CustomParser = ValueReaders.Addresses,
    };

    private readonly Option<string[]?> _member = new("--member")
    {
        Description = "Members of a cluster that this process joins as 'load'; requests only keys that they own. "
            + "Their lists need it: --static NAME=HOST:PORT,load=127.0.0.1:1",
        HelpName = "NAME=HOST:PORT[,...]",
        CustomParser = ValueReaders.Members,
    };

    private readonly Option<string?> _secretFile = new("--secret-file")
    {
        Description = "With --member: the secret of that cluster, its --peer-secret-file",
        HelpName = "FILE",
    };

    private readonly Option<bool> _loads = new("--loads")
    {
        Description = "With --peer: every read asks for a new key of the group that --demo adds to a node, and "
            + "runs its loader",
    };

    private readonly Option<int> _callers = IntegerOption(
        "--callers", 1, 10_000, 32, "Concurrent callers; each waits for a response before its next request");

    private readonly Option<double?> _rate = new("--rate")
    {
        Description = "Total requests per second, sent on a fixed schedule (open loop); without this option, "
            + "callers send as fast as responses arrive",
        HelpName = "N",
        CustomParser = static result => ValueReaders.Number(1, 1_000_000)(result),
    };

    private readonly Option<double> _seconds = NumberOption("--seconds", 0.1, 86_400, 10, "How long to measure");

    private readonly Option<double> _warmup = NumberOption("--warmup", 0, 3600, 2, "Seconds of load before measuring");

    private readonly Option<int> _keys =
        IntegerOption("--keys", 1, KeyText.MaxKeys, 10_000, "Keys; all are written first");

    private readonly Option<int> _valueSize = IntegerOption("--value-size", 0, 64 << 20, 100, "Bytes of a value");

    private readonly Option<double> _reads = NumberOption(
        "--reads", 0, 1, 0.95, "Share of the requests that read; the others write");

    private readonly Option<string> _distribution = new("--distribution")
    {
        Description = "Which keys: uniform, or a few hot ones (zipf with exponent 0.99)",
        HelpName = "uniform|zipf",
        DefaultValueFactory = _ => "uniform",
        CustomParser = ValueReaders.OneOf("uniform", "zipf"),
    };

    private readonly Option<int> _batch = IntegerOption(
        "--batch", 1, 10_000, 1, "Keys of one request; over HTTP only writes can have several");

    private readonly Option<int> _seed = IntegerOption(
        "--seed", 0, int.MaxValue, 1, "Seed of the random numbers: the same seed draws the same keys and values");

    private readonly Option<bool> _filled = new("--filled")
    {
        Description = "The keys are there from an earlier run: do not write them first",
    };

    private readonly Option<bool> _verify = new("--verify")
    {
        Description = "Check that each value read is one that was written under its key; a wrong one exits with 1",
    };

    private readonly Option<int[]?> _pid = new("--pid")
    {
        Description = "Processes of the servers: reports their CPU time per request (Linux)",
        HelpName = "PID[,PID...]",
        CustomParser = ValueReaders.ProcessIds,
    };

    private readonly Option<string> _json = new("--json")
    {
        Description = "Write options and figures as one JSON object; - writes it to the standard output, instead of "
            + "the text",
        HelpName = "FILE|-",
    };

    /// <summary>Builds the command.</summary>
    /// <param name="run">Runs the load with the parsed options, and returns the exit code.</param>
    public LoadCommand(Func<LoadOptions, CancellationToken, Task<int>> run)
    {
        Root = new RootCommand(
            "Puts load on nodes of Pinyon: fills all keys, warms up, measures, and prints "
            + "throughput, latency, errors and CPU per request. Exit code 0: measured; 1: nothing could be "
            + "measured, or a value was wrong; 2: bad options.")
        {
            _http, _peer, _member, _secretFile, _loads, _callers, _rate, _seconds, _warmup, _keys, _valueSize,
            _reads, _distribution, _batch, _seed, _filled, _verify, _pid, _json,
        };
        Root.Subcommands.Add(HostileCommand.Create());
        Root.SetAction((parsed, cancellationToken) => run(Read(parsed), cancellationToken));
    }

    public RootCommand Root { get; }

    private static Option<int> IntegerOption(string name, int min, int max, int defaultValue, string description) =>
        new(name)
        {
            Description = description,
            HelpName = "N",
            DefaultValueFactory = _ => defaultValue,
            CustomParser = ValueReaders.WholeNumber(min, max),
        };

    private static Option<double> NumberOption(
        string name, double min, double max, double defaultValue, string description) =>
        new(name)
        {
            Description = description,
            HelpName = "N",
            DefaultValueFactory = _ => defaultValue,
            CustomParser = ValueReaders.Number(min, max),
        };

    private LoadOptions Read(ParseResult parsed) => new()
    {
        Http = parsed.GetValue(_http) ?? [],
        Peers = parsed.GetValue(_peer) ?? [],
        Members = parsed.GetValue(_member) ?? [],
        SecretFile = parsed.GetValue(_secretFile),
        Loads = parsed.GetValue(_loads),
        Callers = parsed.GetValue(_callers),
        Rate = parsed.GetValue(_rate),
        Seconds = parsed.GetValue(_seconds),
        Warmup = parsed.GetValue(_warmup),
        Keys = parsed.GetValue(_keys),
        ValueSize = parsed.GetValue(_valueSize),
        Reads = parsed.GetValue(_reads),
        Distribution = parsed.GetValue(_distribution) == "zipf" ? KeyDistribution.Zipf : KeyDistribution.Uniform,
        Batch = parsed.GetValue(_batch),
        Seed = parsed.GetValue(_seed),
        Filled = parsed.GetValue(_filled),
        Verify = parsed.GetValue(_verify),
        ProcessIds = parsed.GetValue(_pid) ?? [],
        JsonFile = parsed.GetValue(_json),
    };
}
