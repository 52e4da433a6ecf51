using System.Net.Sockets;
using Pinyon.Resp.Tests.Harness;

namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Runs the same random scenarios against Redis and Pinyon, and reports the replies that differ.</summary>
/// <remarks>
/// A scenario ends at its first mismatch, after which the servers may hold different data. The run continues with the
/// next scenario, and keeps the shortest example of each <see cref="Mismatch.Kind"/>.
/// </remarks>
/// <param name="redisPort">The port of Redis.</param>
/// <param name="pinyonPorts">The Redis ports of Pinyon's nodes. Each connection uses another node.</param>
/// <param name="options">The options of all scenarios.</param>
internal sealed class DifferentialFuzzer(int redisPort, int[] pinyonPorts, ScenarioOptions options) : IDisposable
{
    private const int MaxShownCommands = 40;

    private static readonly TimeSpan ScenarioTimeout = TimeSpan.FromSeconds(60);

    private readonly FuzzConnection[] _redis = Connect([redisPort]);
    private readonly FuzzConnection[] _pinyon = Connect(pinyonPorts);

    /// <summary>The commands of the current scenario so far, each with its connection and the reply of Redis.</summary>
    private readonly List<string> _history = [];

    /// <summary>The number of commands whose replies have been compared.</summary>
    public int CommandCount { get; private set; }

    /// <summary>Runs one scenario for each seed, and returns a report for each kind of mismatch.</summary>
    public async Task<string[]> RunAsync(IEnumerable<int> seeds, CancellationToken cancellationToken)
    {
        List<(string Kind, int Length, string Report)> failures = [];
        foreach (int seed in seeds)
        {
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            timeout.CancelAfter(ScenarioTimeout);
            try
            {
                if (await RunScenarioAsync(seed, timeout.Token) is not { } mismatch) continue;
                failures.Add((mismatch.Kind, _history.Count, Describe(seed, $"{mismatch}")));
            }
            catch (Exception exception) when (exception is IOException or SocketException or OperationCanceledException)
            {
                failures.Add(("no reply", _history.Count, Describe(seed, $"the next step failed: {exception}")));
                break;
            }
        }

        return
        [
            .. failures.OrderBy(failure => failure.Length)
                .GroupBy(failure => failure.Kind, StringComparer.Ordinal)
                .Select(kind => $"{kind.Count()} scenarios failed like this one. {kind.First().Report}"),
        ];
    }

    public void Dispose()
    {
        foreach (FuzzConnection connection in _redis.Concat(_pinyon)) connection.Dispose();
    }

    private static FuzzConnection[] Connect(int[] ports) =>
    [
        .. Enumerable.Range(0, ScenarioGenerator.ConnectionCount)
            .Select(index => new FuzzConnection(ports[index % ports.Length])),
    ];

    private async Task<Mismatch?> RunScenarioAsync(int seed, CancellationToken cancellationToken)
    {
        _history.Clear();
        ReplyComparer[] comparers = [.. _redis.Select(_ => new ReplyComparer())];
        Mismatch? mismatch = null;
        foreach (Step step in new ScenarioGenerator(seed, options).Generate())
        {
            mismatch ??= await RunStepAsync(step, comparers[step.Connection], cancellationToken);
        }

        for (int i = 0; i < comparers.Length; i++)
        {
            RespReply expected = await _redis[i].ResetAsync(cancellationToken);
            RespReply actual = await _pinyon[i].ResetAsync(cancellationToken);
            mismatch ??= comparers[i].Compare(new FuzzCommand(["(messages)"]), expected, actual);
        }

        return mismatch;
    }

    private async Task<Mismatch?> RunStepAsync(Step step, ReplyComparer comparer, CancellationToken cancellationToken)
    {
        List<RespReply> expected = await _redis[step.Connection].SendAsync(step.Commands, cancellationToken);
        List<RespReply> actual = await _pinyon[step.Connection].SendAsync(step.Commands, cancellationToken);
        for (int i = 0; i < step.Commands.Length; i++)
        {
            string sender = i == 0 ? $"{step.Connection}>" : "  ";
            _history.Add($"{sender} {step.Commands[i]} => {FuzzCommand.Quote(ReplyComparer.Encode(expected[i]))}");
            CommandCount++;
            if (comparer.Compare(step.Commands[i], expected[i], actual[i]) is { } mismatch) return mismatch;
        }

        return null;
    }

    private string Describe(int seed, string problem) =>
        $"PINYON_SEED={seed}: {problem}\nThe last pipelines, with their connections and the replies of Redis:\n"
        + string.Join('\n', _history.TakeLast(MaxShownCommands));
}
