namespace Pinyon.TestKit.Processes;

/// <summary>Runs programs on other platforms, with <c>tests/emulate.sh</c>.</summary>
internal static class Emulator
{
    public const string Windows = "win-x64";
    public const string Arm64 = "linux-arm64";

    /// <summary>How long an emulated program may take to print a line or to exit.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(5);

    /// <summary>Returns the command that runs an assembly from the folder of the tests on a platform.</summary>
    public static string[] GetCommand(string platform, string assembly)
    {
        string root = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(root, "Pinyon.slnx"))) root = Path.GetDirectoryName(root)!;
        Tier.Require(Directory.Exists($"{root}/artifacts/test-tools/emulation/{platform}"), $"{platform} is missing");
        return [$"{root}/tests/emulate.sh", platform, Path.Combine(AppContext.BaseDirectory, assembly)];
    }
}
