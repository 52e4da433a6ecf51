namespace Pinyon.TestKit;

/// <summary>Adapts a test to the tier in which it runs. tests/README.md describes the tiers.</summary>
public static class Tier
{
    private static readonly string? Name = Environment.GetEnvironmentVariable("PINYON_TIER");

    private static readonly bool IsCI = Environment.GetEnvironmentVariable("CI") is { Length: > 0 };

    /// <summary>Chooses the size of a test, such as its number of seeds or rounds.</summary>
    /// <param name="usual">The size in the fast and integration tiers.</param>
    /// <param name="full">The size in <c>./test.sh all</c>.</param>
    /// <param name="release">
    /// The size in <c>./test.sh release</c>, which repeats the classes with <c>[Trait("Seeds", "many")]</c>.
    /// </param>
    public static int Size(int usual, int full, int? release = null) => Name switch
    {
        "all" => full,
        "release" => release ?? full,
        _ => usual,
    };

    /// <summary>
    /// Skips the test if the machine lacks a program or a privilege. Fails the test instead if the environment variable
    /// <c>CI</c> is set, so that a broken setup cannot pass.
    /// </summary>
    /// <param name="isAvailable">Whether the machine has what the test needs.</param>
    /// <param name="reason">The message that names the missing prerequisite.</param>
    public static void Require(bool isAvailable, string reason)
    {
        if (isAvailable) return;

        string message = $"{reason} (tests/setup.sh installs the programs that tests need)";
        if (IsCI) Assert.Fail(message);
        Assert.Skip(message);
    }

    /// <summary>Fails a test of the fast tier, which must not depend on timeouts that run in real time.</summary>
    public static void RequireRealTime()
    {
        IReadOnlyCollection<string>? tiers = TestContext.Current.Test?.Traits.GetValueOrDefault("Tier");
        if (tiers is null) Assert.Fail("A test with real timeouts needs a Tier trait.");
    }

    /// <summary>Requires a program, given as an absolute path or a name in <c>PATH</c>.</summary>
    /// <returns>The path of the program.</returns>
    public static string RequireProgram(string program)
    {
        string? path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Select(folder => Path.Combine(folder, program))
            .FirstOrDefault(File.Exists);
        Require(path is not null, $"{program} is not installed");
        return path!;
    }
}
