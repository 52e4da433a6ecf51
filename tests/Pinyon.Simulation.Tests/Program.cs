using Xunit.Runner.InProc.SystemConsole;

namespace Pinyon.Simulation.Tests;

/// <summary>Runs the <c>seeds</c> command, or else the tests.</summary>
internal static class Program
{
    public static Task<int> Main(string[] arguments) => arguments is ["seeds", .. string[] options]
        ? Task.FromResult(SeedsCommand.Run(options))
        : ConsoleRunner.Run(arguments);
}
