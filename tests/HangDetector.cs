using System.Collections.Concurrent;
using System.Diagnostics;
using Xunit.Runner.Common;
using Xunit.Sdk;

namespace Pinyon.TestKit;

/// <summary>
/// Names the running tests and kills the test process if no test starts or ends for a long time, so that a hang fails
/// one project instead of using up the time of the whole run. It acts only if the environment variable CI is set.
/// </summary>
internal static class HangDetector
{
    private static readonly ConcurrentDictionary<string, string> RunningTests = [];

    private static readonly TimeSpan MaxSilence =
        TimeSpan.FromMinutes(Environment.GetEnvironmentVariable("PINYON_TIER") is "all" or "release" ? 45 : 10);

    private static ITimer? _timer;

    public static void Start(IRunnerLogger logger)
    {
        if (Environment.GetEnvironmentVariable("CI") is not { Length: > 0 }) return;

        _timer = TimeProvider.System.CreateTimer(_ => Abort(logger), null, MaxSilence, Timeout.InfiniteTimeSpan);
    }

    public static void OnMessage(IMessageSinkMessage message)
    {
        if (message is ITestStarting start) RunningTests[start.TestUniqueID] = start.TestDisplayName;
        else if (message is ITestFinished end) RunningTests.TryRemove(end.TestUniqueID, out _);
        else return;

        _timer?.Change(MaxSilence, Timeout.InfiniteTimeSpan);
    }

    // An orderly exit would run the handlers of ProcessExit, which can hang too.
    private static void Abort(IRunnerLogger logger)
    {
        foreach (string name in RunningTests.Values.DefaultIfEmpty("The discovery of tests, or a fixture"))
        {
            logger.LogRaw($"    {name} [FAIL]");
        }

        logger.LogRaw($"      No test has started or ended for {MaxSilence.TotalMinutes} minutes.");
        Process.GetCurrentProcess().Kill();
    }
}
