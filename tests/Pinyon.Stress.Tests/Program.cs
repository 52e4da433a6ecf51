using Pinyon.Stress.Tests.Typed;
using Xunit.Runner.InProc.SystemConsole;

namespace Pinyon.Stress.Tests;

/// <summary>Runs a scenario that needs a process of its own, or else the tests.</summary>
internal static class Program
{
    public static int Main(string[] arguments) => arguments switch
    {
        [StoreFailureTests.FullHeapCommand] => StoreFailureTests.RunWithFullHeap(),
        [StoreFailureTests.FailedWriteCommand] => StoreFailureTests.RunFailedWrite(),
        [ServerMemoryTests.StayFullCommand] => ServerMemoryTests.RunWithHeapThatStaysFull(),
        [StallTests.BlockIoThreadCommand] => StallTests.RunWithBlockedIoThreadAsync().GetAwaiter().GetResult(),
        [RowApplication.Command, .. var settings] => RowApplication.RunAsync(settings).GetAwaiter().GetResult(),
        _ => ConsoleRunner.Run(arguments).GetAwaiter().GetResult(),
    };

    /// <summary>Starts this program again, with one more environment variable in the form NAME=VALUE.</summary>
    public static RunningProcess Start(string variable, params string[] arguments) =>
        RunningProcess.Start("env", [variable, "dotnet", typeof(Program).Assembly.Location, .. arguments]);
}
