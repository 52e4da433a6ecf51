namespace Pinyon.TestKit;

/// <summary>Compares facts about the peer protocol with the approved lines in <c>tests/Protocol/VERSION</c>.</summary>
/// <remarks>
/// The lines of the previous version are those of the previous release. They are never written again, and must all
/// still hold. The current version has only the lines that it adds. <c>PINYON_APPROVE=1</c> writes those, because they
/// may change until its release.
/// </remarks>
internal static class ApprovedProtocol
{
    private const int MaxShownLength = 300;

    /// <summary>Returns the approved lines of one part of the protocol, in both versions.</summary>
    public static IEnumerable<string> Read(string part) =>
        Read(ProtocolVersions.Previous, part).Union(Read(ProtocolVersions.Current, part));

    /// <summary>Checks that the facts include all released lines, and otherwise exactly the added ones.</summary>
    /// <param name="part">The name of the approved files, without their extension.</param>
    /// <param name="facts">One line for each fact, as the code under test produces it.</param>
    public static void Verify(string part, IEnumerable<string> facts)
    {
        string[] actual = [.. facts];
        string[] released = Read(ProtocolVersions.Previous, part);
        FailIfAny(
            released.Except(actual),
            $"The released protocol {ProtocolVersions.Previous} has changed, so an upgrade would split the cluster. "
            + $"Restore these lines. Add a field or operation to version {ProtocolVersions.Current} instead, or raise "
            + "the version if that has been released too");

        string[] added = [.. actual.Except(released)];
        if (Environment.GetEnvironmentVariable("PINYON_APPROVE") is "1")
        {
            string path = GetPath(ProtocolVersions.Current, part);
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.Delete(path);
            if (added.Length > 0) File.WriteAllText(path, string.Concat(added.Select(line => $"{line}\n")));
        }

        string[] approved = Read(ProtocolVersions.Current, part);
        FailIfAny(
            added.Except(approved).Concat(approved.Except(added)),
            $"These lines are new or have changed in protocol {ProtocolVersions.Current}. If that version has been "
            + "released, raise the version in ProtocolVersions. Then approve the lines with PINYON_APPROVE=1");
    }

    /// <summary>Returns one line for each value of the enums.</summary>
    public static IEnumerable<string> Describe(IEnumerable<Type> enums) =>
        from type in enums.Distinct().OrderBy(GetName, StringComparer.Ordinal)
        from name in Enum.GetNames(type)
        select $"{GetName(type)}.{name} = {Enum.Parse(type, name):D}";

    private static string GetName(Type type) => type.IsNested ? $"{type.DeclaringType!.Name}.{type.Name}" : type.Name;

    private static void FailIfAny(IEnumerable<string> lines, string advice)
    {
        string[] shown = [.. lines.Take(5).Select(line => line[..Math.Min(line.Length, MaxShownLength)])];
        if (shown.Length > 0) Assert.Fail($"{advice}:\n{string.Join('\n', shown)}");
    }

    private static string[] Read(int version, string part) =>
        File.Exists(GetPath(version, part)) ? File.ReadAllLines(GetPath(version, part)) : [];

    private static string GetPath(int version, string part)
    {
        var root = new DirectoryInfo(AppContext.BaseDirectory);
        while (!File.Exists(Path.Combine(root.FullName, "Pinyon.slnx")))
        {
            root = root.Parent.ShouldNotBeNull("the tests run inside the repository");
        }

        return Path.Combine(root.FullName, "tests", "Protocol", $"{version}", $"{part}.txt");
    }
}
