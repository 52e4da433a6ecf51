using System.Text;

namespace Pinyon.Cli.Tests;

/// <summary>The exit code and the output of one run of the command.</summary>
internal sealed record CliResult(ExitCode ExitCode, byte[] OutputBytes, string Error)
{
    public string Output => Encoding.UTF8.GetString(OutputBytes);

    /// <summary>Checks that the command succeeded, and returns its output.</summary>
    public string ShouldSucceed()
    {
        ExitCode.ShouldBe(ExitCode.Success, Error);
        return Output;
    }

    /// <summary>Checks that the command printed nothing but an error of one or two lines.</summary>
    public void ShouldFail(ExitCode exitCode, string errorPart)
    {
        ExitCode.ShouldBe(exitCode, Error);
        Error.ShouldStartWith("pinyon: ");
        Error.ShouldContain(errorPart);
        Error.Count(character => character == '\n').ShouldBeInRange(1, 2, Error);
        Output.ShouldBeEmpty();
    }
}
