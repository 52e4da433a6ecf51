using System.Collections.Concurrent;
using Xunit.Runner.Common;
using Xunit.Sdk;

[assembly: RegisterRunnerReporter<Pinyon.TestKit.SuiteReporter>]

namespace Pinyon.TestKit;

/// <summary>
/// Prints failures, and one line with the result and the time of each test class. test.sh adds up these lines, and
/// reads them to resume a run. At the end, prints the tests that were too slow for their tier.
/// </summary>
/// <example><c>ok        12.3 s  Cluster.Tests.FailoverTests: 8 passed</c></example>
internal sealed class SuiteReporter : IRunnerReporter
{
    public string RunnerSwitch => "suites";

    public string Description => "show failures, and the result and time of each test class";

    public bool CanBeEnvironmentallyEnabled => false;

    public bool IsEnvironmentallyEnabled => false;

    public bool ForceNoLogo => true;

    public ValueTask<IRunnerReporterMessageHandler> CreateMessageHandler(
        IRunnerLogger logger, IMessageSink? diagnosticMessageSink)
    {
        // Hosts that tests start in this process log to the console. The logger keeps the original writer.
        Console.SetOut(TextWriter.Null);
        HangDetector.Start(logger);
        return new(new Handler(logger));
    }

    private sealed class Handler(IRunnerLogger logger) : QuietReporterMessageHandler(logger)
    {
        private readonly Dictionary<string, ITestClassStarting> _running = [];
        private readonly SlowTestList _slowTests = new(Environment.GetEnvironmentVariable("PINYON_TIER"));

        public override bool OnMessage(IMessageSinkMessage message)
        {
            HangDetector.OnMessage(message);
            if (message is ITestStarting test) _slowTests.Start(test.TestUniqueID, test.TestDisplayName, test.Traits);
            if (message is ITestFinished end) _slowTests.Finish(end.TestUniqueID, end.ExecutionTime);
            if (message is ITestAssemblyFinished) _slowTests.Describe().ForEach(Logger.LogRaw);
            return base.OnMessage(message);
        }

        protected override void HandleTestClassStarting(MessageHandlerArgs<ITestClassStarting> args)
        {
            base.HandleTestClassStarting(args);
            lock (_running) _running[args.Message.TestClassUniqueID!] = args.Message;
        }

        protected override void HandleTestClassFinished(MessageHandlerArgs<ITestClassFinished> args)
        {
            base.HandleTestClassFinished(args);
            ITestClassFinished end = args.Message;
            ITestClassStarting? start;
            lock (_running) _running.Remove(end.TestClassUniqueID!, out start);

            int skipped = end.TestsSkipped + end.TestsNotRun;
            string counts = $"{end.TestsTotal - end.TestsFailed - skipped} passed";
            if (end.TestsFailed > 0) counts += $", {end.TestsFailed} failed";
            if (skipped > 0) counts += $", {skipped} skipped";

            string result = skipped > 0 ? "skipped" : "ok";
            if (end.TestsFailed > 0) result = "FAILED";
            double seconds = (end.FinishTime - start!.StartTime).TotalSeconds;
            string name = start.TestClassName["Pinyon.".Length..];
            Logger.LogRaw($"{result,-7} {seconds,6:0.0} s  {name}: {counts}");
        }
    }
}

/// <summary>Collects the tests that took longer than their tier allows. A slow test does not fail.</summary>
/// <param name="runningTier">The tier that runs. The tiers all and release have more rounds, and so no limits.</param>
/// <example><c>slow       1.2 s  Pinyon.Tests.BatchTests.A_batch_is_split (limit 0.5 s)</c></example>
internal sealed class SlowTestList(string? runningTier)
{
    private const decimal MaxFastSeconds = 0.5m;
    private const decimal MaxIntegrationSeconds = 10;

    private readonly ConcurrentDictionary<string, (string Name, decimal Limit)> _running = [];
    private readonly ConcurrentQueue<(string Name, decimal Limit, decimal Seconds)> _slow = [];

    public void Start(string id, string name, IReadOnlyDictionary<string, IReadOnlyCollection<string>> traits)
    {
        IReadOnlyCollection<string> tiers = traits.GetValueOrDefault("Tier", []);
        if (runningTier is "all" or "release" || tiers.Any(tier => tier is "full" or "release")) return;
        _running[id] = (name, tiers.Count == 0 ? MaxFastSeconds : MaxIntegrationSeconds);
    }

    public void Finish(string id, decimal seconds)
    {
        if (!_running.TryRemove(id, out (string Name, decimal Limit) test)) return;
        if (seconds > test.Limit) _slow.Enqueue((test.Name, test.Limit, seconds));
    }

    /// <summary>Returns one line for each slow test, with the slowest first.</summary>
    public List<string> Describe() =>
    [
        .. _slow.OrderByDescending(test => test.Seconds)
            .Select(test => $"slow    {test.Seconds,6:0.0} s  {test.Name} (limit {test.Limit} s)"),
    ];
}
