using Xunit.Runner.Common;
using Xunit.Sdk;

[assembly: RegisterRunnerReporter<Pinyon.TestKit.SuiteReporter>]

namespace Pinyon.TestKit;

/// <summary>
/// Prints failures, and one line with the result and the time of each test class. test.sh adds up these lines, and
/// reads them to resume a run.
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

        public override bool OnMessage(IMessageSinkMessage message)
        {
            HangDetector.OnMessage(message);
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
