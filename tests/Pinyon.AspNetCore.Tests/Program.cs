using Pinyon.AspNetCore.Tests.Distributed;
using Xunit.Runner.InProc.SystemConsole;

// Tests in virtual time keep their threads busy, which would make members on real sockets time out.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]

namespace Pinyon.AspNetCore.Tests;

/// <summary>Runs a member that needs a process of its own, or else the tests.</summary>
internal static class Program
{
    public static int Main(string[] arguments) => arguments switch
    {
        [StarvedProcess.Command, .. string[] options] => StarvedProcess.Run(options),
        [BlockedOwnerTests.Command, string signalFile, .. string[] ports] =>
            BlockedOwnerTests.RunOwner(signalFile, ports),
        [Hybrid.BlockedBacklogTests.Command, string signalFile, .. string[] ports] =>
            Hybrid.BlockedBacklogTests.RunOwner(signalFile, ports),
        [Hosting.MemoryLimitTests.Command, string url] => Hosting.MemoryLimitTests.RunShop(url),
        [StoreSamplesTests.Command, string path, .. string[] options] =>
            AppDomain.CurrentDomain.ExecuteAssembly(path, options),
        _ => ConsoleRunner.Run(arguments).GetAwaiter().GetResult(),
    };
}
