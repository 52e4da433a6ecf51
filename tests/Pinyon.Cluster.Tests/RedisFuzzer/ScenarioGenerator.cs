using System.Text.RegularExpressions;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>
/// Generates a scenario: random steps of three connections, which start with empty databases. Two connections use
/// transactions, and the third subscribes. A scenario depends only on its seed, and not on any reply.
/// </summary>
internal sealed class ScenarioGenerator
{
    public const int ConnectionCount = 3;

    private const int Subscriber = 2;
    private const int StepCount = 25;
    private const int MaxPipelineLength = 12;

    private static readonly Regex TemplateParts = new(@"\[[^\]]*\]|\S+", RegexOptions.NonBacktracking);

    private readonly ScenarioOptions _options;
    private readonly Random _random;
    private readonly ArgumentGenerator _arguments;

    /// <summary>The commands that any connection sends.</summary>
    private readonly CommandTemplate[] _general;

    /// <summary>The commands of the scenario's collection type, or null for a scenario with only strings.</summary>
    private readonly CommandTemplate[]? _collection;

    /// <summary>For each connection, whether a transaction may be open.</summary>
    private readonly bool[] _isQueuing = new bool[ConnectionCount];

    public ScenarioGenerator(int seed, ScenarioOptions options)
    {
        _options = options;
        _random = new Random(seed);
        _arguments = new ArgumentGenerator(_random);
        _general = options.IsRedis70 ? CommandTemplates.General : CommandTemplates.Portable;
        if (!options.IsRedis70 || OneIn(2)) return;
        _collection = CollectionTemplates.All[_random.Next(CollectionTemplates.All.Length)];
    }

    public IEnumerable<Step> Generate()
    {
        // 1. Choose the database, and each connection's protocol.
        string database = ArgumentGenerator.Databases[_random.Next(2)];
        Comparison properties = _options.IsRedis70 ? Comparison.ServerProperties : Comparison.SameShape;
        yield return new Step(0, [new(["FLUSHALL"])]);
        for (int connection = 0; connection < ConnectionCount; connection++)
        {
            FuzzCommand hello = new(["HELLO", $"{_random.Next(2, 4)}"], properties);
            yield return new Step(connection, [hello, new(["SELECT", database])]);
        }

        // 2. Send single commands and pipelines.
        for (int i = 0; i < StepCount; i++)
        {
            int connection = _random.Next(5) == 0 ? Subscriber : _random.Next(Subscriber);
            yield return new Step(connection, [.. GeneratePipeline(connection)]);
        }

        // 3. Read all keys, to find wrong writes that no reply has shown.
        yield return new Step(0, [new(["RESET"]), .. ArgumentGenerator.Databases.SelectMany(ReadDatabase)]);
    }

    private IEnumerable<FuzzCommand> ReadDatabase(string database) =>
    [
        new(["SELECT", database]),
        new(["MGET", .. _arguments.Keys]),
        .. _arguments.Keys.Select(key => new FuzzCommand(["PTTL", key], Comparison.Milliseconds)),
        .. CollectionTemplates.Reads.SelectMany(read => _arguments.Keys.Select(key => new FuzzCommand(
            [.. read.Split(' ').Select(word => word is "<key>" ? key : word)], Comparison.Unordered))),
    ];

    private List<FuzzCommand> GeneratePipeline(int connection)
    {
        List<FuzzCommand> commands = [];
        int length = OneIn(2) ? 1 : _random.Next(2, MaxPipelineLength);
        while (commands.Count < length) commands.AddRange(GenerateNext(connection));
        bool mayScan = _options.IsRedis70 && !_isQueuing[connection];
        if (mayScan && OneIn(10)) commands.AddRange(Choose(CommandTemplates.Scans));
        return commands;
    }

    private FuzzCommand[] GenerateNext(int connection)
    {
        if (connection == Subscriber)
        {
            return Choose(OneIn(2) ? CommandTemplates.Subscriptions : _general);
        }

        if (_isQueuing[connection] && OneIn(4))
        {
            _isQueuing[connection] = false;
            return [new([OneIn(10) ? "DISCARD" : "EXEC"], Comparison.Transaction)];
        }

        if (_options.HasSingleOwner && !_isQueuing[connection] && OneIn(40)) return Choose(ScriptTemplates.Flushes);
        if (!OneIn(_isQueuing[connection] ? 50 : 12)) return EndTransactionAtBarrier(connection, ChooseGeneral());
        FuzzCommand[] beforeMulti = OneIn(2) ? [] : EndTransactionAtBarrier(connection, ChooseGeneral());
        _isQueuing[connection] = true;
        FuzzCommand multi = new(["MULTI"]);
        if (OneIn(3)) return [multi];

        FuzzCommand watch = new([.. Expand("WATCH <key> [<key>]")]);
        return [watch, .. beforeMulti, multi];
    }

    // Pinyon refuses a distributed transaction that has one of these commands between two uses of keys.
    private FuzzCommand[] EndTransactionAtBarrier(int connection, FuzzCommand[] commands)
    {
        if (!_isQueuing[connection] || commands[^1].Name is not ("FLUSHDB" or "FLUSHALL" or "HELLO")) return commands;
        _isQueuing[connection] = false;
        return [.. commands, new(["EXEC"], Comparison.Transaction)];
    }

    private FuzzCommand[] ChooseGeneral()
    {
        if (_options.HasScripts && OneIn(3)) return Choose(ScriptTemplates.Conversions);
        if (_options.HasScripts && OneIn(3)) return Choose(ScriptTemplates.Library);
        FuzzCommand[] commands = Choose(_collection is null || OneIn(4) ? _general : _collection);
        return _options.HasScripts && !OneIn(4) ? Array.ConvertAll(commands, WrapInScript) : commands;
    }

    // The script declares either the scenario's keys that the command names, or none.
    private FuzzCommand WrapInScript(FuzzCommand command)
    {
        if (!ScriptTemplates.CanCall(command)) return command;
        string script = ScriptTemplates.Callers[_random.Next(ScriptTemplates.Callers.Length)];
        string[] keys = OneIn(2) ? [] : [.. _arguments.Keys.Intersect(command.Arguments, StringComparer.Ordinal)];
        return command with { Arguments = ["EVAL", script, $"{keys.Length}", .. keys, .. command.Arguments] };
    }

    private FuzzCommand[] Choose(CommandTemplate[] table)
    {
        int remaining = _random.Next(table.Sum(row => row.Weight));
        CommandTemplate template = table.First(row => (remaining -= row.Weight) < 0);
        string[][] commands = [.. template.Text.Split(';').Select(text => Expand(text).ToArray())];
        if (template.Script is { } script) commands[0] = [commands[0][0], script, .. commands[0][1..]];
        else if (table != ScriptTemplates.Flushes) commands[^1] = SometimesChangeArity(commands[^1]);

        bool isExact = template.Comparison is Comparison.Number && !_options.IsRedis70;
        return [.. commands.Select(each => new FuzzCommand(each, isExact ? Comparison.Exact : template.Comparison))];
    }

    // Without its count, SPOP would remove another member on each server. ZRANK has an option that Redis 7.0 lacks.
    private string[] SometimesChangeArity(string[] arguments) => _random.Next(40) switch
    {
        _ when arguments[0].ToUpperInvariant() is "SPOP" or "ZRANK" or "ZREVRANK" => arguments,
        0 => arguments[.._random.Next(1, arguments.Length)],
        1 => [.. arguments, .. _arguments.Generate("<word>")],
        _ => arguments,
    };

    private IEnumerable<string> Expand(string template) =>
        TemplateParts.Matches(template).SelectMany(part => part.Value[0] switch
        {
            '<' => _arguments.Generate(part.Value),
            '[' => ExpandAlternatives(part.Value[1..^1].Split('|')),
            _ => [OneIn(5) ? MixCase(part.Value) : part.Value],
        });

    private IEnumerable<string> ExpandAlternatives(string[] alternatives) =>
        _random.GetItems(alternatives, OneIn(3) ? _random.Next(2, 4) : _random.Next(2)).SelectMany(Expand);

    private string MixCase(string word) =>
        string.Concat(word.Select(letter => OneIn(2) ? char.ToLowerInvariant(letter) : letter));

    private bool OneIn(int count) => _random.Next(count) == 0;
}
