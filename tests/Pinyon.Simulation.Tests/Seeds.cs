using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests;

/// <summary>The seeds that a test runs: <c>PINYON_SEED=n</c> one, <c>PINYON_SEEDS=n</c> that many.</summary>
internal static class Seeds
{
    private static readonly int Usual = Tier.Size(usual: 4, full: 20, release: 100);

    private static readonly int Few = Tier.Size(usual: 3, full: 10, release: 50);

    private static readonly int VeryFew = Tier.Size(usual: 2, full: 5, release: 25);

    /// <summary>The seeds from the environment variables, or null if neither is set.</summary>
    public static IEnumerable<int>? Given { get; } = Read("PINYON_SEED") is { } seed ? [seed]
        : Read("PINYON_SEEDS") is { } count ? Enumerable.Range(1, count)
        : null;

    public static IEnumerable<int> All { get; } = Given ?? Enumerable.Range(1, Usual);

    /// <summary>Fewer seeds by default, for expensive worlds.</summary>
    public static IEnumerable<int> Fewer => Given ?? All.Take(Few);

    /// <summary>Even fewer seeds by default, for tests with many scenarios.</summary>
    public static IEnumerable<int> Fewest => Given ?? All.Take(VeryFew);

    private static int? Read(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { Length: > 0 } text ? int.Parse(text) : null;
}
