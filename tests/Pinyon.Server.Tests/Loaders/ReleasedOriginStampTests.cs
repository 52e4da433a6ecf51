using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>
/// Compares origin stamps with those in tests/released. If an unchanged origin got another stamp, an upgrade would load
/// every value again.
/// </summary>
public sealed class ReleasedOriginStampTests
{
    private static readonly string SampleFile =
        Path.Combine(AppContext.BaseDirectory, "released", "origin-stamps.json");

    // The stamp of a folder covers its full path, which on Windows has a drive.
    public static IEnumerable<TheoryDataRow<string, string, string>> Samples =>
        from sample in JsonSerializer.Deserialize<Sample[]>(File.ReadAllText(SampleFile))!
        where !OperatingSystem.IsWindows() || !sample.Origin.StartsWith("file:", StringComparison.Ordinal)
        select new TheoryDataRow<string, string, string>(sample.Origin, sample.Connection, sample.Stamp);

    [Theory]
    [MemberData(nameof(Samples))]
    public void An_unchanged_origin_keeps_its_released_stamp(string origin, string connection, string stamp)
    {
        using var machine = new TestMachine();
        ServerOptions options = machine.WithVariable("SHOP", connection).OptionsOf("--groups", $"g={origin}");

        using var groups = new ServerGroups(options, new FakeTimeProvider());

        $"{groups.All.Single(group => group.Name is "g").OriginStamp:X16}".ShouldBe(stamp);
    }

    private sealed record Sample(string Origin, string Connection, string Stamp);
}
