using Pinyon.Cluster.Tests.RedisFuzzer;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.RedisSuite;

/// <summary>
/// Runs units of Redis's own test suite, which is written in Tcl, against server processes. Its tests are unchanged.
/// It connects to one node, and uses database 9, or else database 0, in which hash tags have no effect.
/// </summary>
/// <remarks>The suite needs an idle machine: for example, it counts keys that expire after half a second.</remarks>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "full")]
[Trait("Program", "native")]
public sealed class RedisSuiteTests
{
    /// <summary>The folder into which tests/setup.sh unpacks the suite.</summary>
    private static readonly string Suite = Path.Combine(RunScript.Root, "artifacts", "test-tools", "redis-suite");

    /// <summary>The units, each with the number of its tests that are not in the <see cref="SkipList"/>.</summary>
    private static readonly Dictionary<string, int> TestCounts = new(StringComparer.Ordinal)
    {
        ["type/string"] = 59,
        ["type/incr"] = 23,
        ["type/hash"] = 70,
        ["type/set"] = 95,
        ["type/zset"] = 262,
        ["type/list"] = 123,
        ["expire"] = 58,
        ["keyspace"] = 38,
        ["scan"] = 17,
        ["multi"] = 25,
        ["pubsub"] = 25,
        ["tracking"] = 47,
        ["protocol"] = 18,
        ["scripting"] = 89,
    };

    /// <summary>The number of those tests that the suite leaves out if it may use only database 0.</summary>
    private static readonly Dictionary<string, int> MultiDatabaseCounts = new(StringComparer.Ordinal)
    {
        ["keyspace"] = 5,
        ["multi"] = 1,
    };

    /// <summary>The units that do not use keys in a way that their placement could affect.</summary>
    private static readonly string[] KeylessUnits = ["pubsub", "protocol"];

    /// <summary>The units with commands, transactions or scripts that use several keys.</summary>
    private static readonly string[] MultiKeyUnits =
        ["type/string", "type/set", "type/zset", "type/list", "keyspace", "multi", "tracking", "scripting"];

    /// <summary>Each unit in the configurations in which it can fail differently.</summary>
    public static TheoryData<string, string, int, int> Runs =>
    [
        .. TestCounts.Keys.Select(unit => (unit, "sharded", 1, 9)),
        .. TestCounts.Keys.Select(unit => (unit, "sharded", 3, 9)),
        .. TestCounts.Keys.Except(KeylessUnits).Select(unit => (unit, "single-owner", 3, 9)),
        .. MultiKeyUnits.Select(unit => (unit, "sharded", 3, 0)),
        .. MultiKeyUnits.Select(unit => (unit, "single-owner", 1, 9)),
    ];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Runs))]
    public async Task The_Redis_test_suite_passes_except_for_the_listed_tests(
        string unit, string placement, int nodes, int database)
    {
        string tcl = Tier.RequireProgram("tclsh");
        string sourceFile = Path.Combine(Suite, "tests", "unit", $"{unit}.tcl");
        Tier.Require(File.Exists(sourceFile), "the test suite of Redis is not installed");
        string[] listedForRun =
            [.. SkipList.Read($"{unit} in database {database}"), .. SkipList.Read($"{unit} if {placement}")];
        string[] listed = [.. SkipList.Read(unit), .. listedForRun];
        await using var cluster = LocalCluster.WithFreePorts(nodes);
        int port = await StartAsync(cluster, placement, database);

        string file = unit is "scripting" ? await CopyWithoutFunctionsAsync(sourceFile, nodes) : $"unit/{unit}";
        string output = await RunUnitAsync(tcl, file, port, database, listed);

        // The suite names every test that it skips, unless it leaves out a whole block, such as one for two servers.
        string source = await File.ReadAllTextAsync(sourceFile, Cancellation);
        listed.Where(entry => !GetResults(output, "skip").Any(name => SkipList.Matches(entry, name)))
            .Where(name => !source.Contains($"test {{{name}}}", StringComparison.Ordinal))
            .ShouldBeEmpty("these listed tests do not exist");
        GetResults(output, "ignore").Where(result => result is not "Not supported on external server")
            .Where(result => !result.EndsWith("Not supported on singledb", StringComparison.Ordinal))
            .ShouldBeEmpty("the suite has skipped these tests by itself; list them with a reason");
        int omitted = database == 0 ? MultiDatabaseCounts.GetValueOrDefault(unit) : 0;
        GetResults(output, "ok").Count().ShouldBe(TestCounts[unit] - omitted - listedForRun.Length, output);
        await cluster.ShouldAnswerAsync();
    }

    // Returns the Redis port of the first node that is not the database's single owner, if there is such a node.
    private static async Task<int> StartAsync(LocalCluster cluster, string placement, int database)
    {
        // Some tests close a connection, and soon expect its subscriptions to be gone. With two processors, one thread
        // receives the events of all connections, so the order does not depend on the size of the machine.
        foreach (ServerNode node in cluster.Nodes) node.Variables = ["DOTNET_PROCESSOR_COUNT=2"];
        int[] ports = [.. cluster.Nodes.Select(_ => Ports.Next())];
        await Task.WhenAll(cluster.Nodes.Select((node, index) =>
            node.StartAsync(cluster.Nodes, "--resp", $"{ports[index]}", "--placement", placement)));
        if (placement is "sharded") return ports[0];
        return await SingleOwner.FindAsync(cluster, ports[0], database) == 0 ? ports[^1] : ports[0];
    }

    // The unit runs most tests twice, first as Redis functions, and calls DEBUG between two tests. The copy, in the
    // suite's folder for temporary files, does neither.
    private static async Task<string> CopyWithoutFunctionsAsync(string sourceFile, int nodes)
    {
        string name = $"tmp/scripting-{nodes}";
        IEnumerable<string> lines = (await File.ReadAllLinesAsync(sourceFile, Cancellation))
            .Where(line => !line.TrimStart().StartsWith("r debug set-disable-deny-scripts", StringComparison.Ordinal))
            .Select(line => line.Replace("foreach is_eval {0 1}", "foreach is_eval {1}", StringComparison.Ordinal));
        Directory.CreateDirectory(Path.Combine(Suite, "tests", "tmp"));
        await File.WriteAllLinesAsync(Path.Combine(Suite, "tests", $"{name}.tcl"), lines, Cancellation);
        return name;
    }

    private static async Task<string> RunUnitAsync(string tcl, string file, int port, int database, string[] skipped)
    {
        // The suite's coordinator listens 32 ports below the base port, where another test may be restarting a node.
        int basePort = Ports.Next() + 32;
        string[] arguments =
        [
            "--chdir", Suite, "TERM=dumb", tcl, "tests/test_helper.tcl", "--single", file,
            "--host", "127.0.0.1", "--port", $"{port}", "--baseport", $"{basePort}",
            "--ignore-encoding", "--durable", "--timeout", "60",
            .. database == 0 ? ["--singledb"] : Array.Empty<string>(),
            .. skipped.SelectMany(name => new[] { "--skiptest", name }),
        ];
        await using var suite = RunningProcess.Start("env", arguments);
        suite.WaitTimeout = TimeSpan.FromMinutes(5);
        (await suite.ExitAsync(Cancellation)).ShouldBe(0, suite.Output);
        return suite.Output;
    }

    // The suite prints a line such as "[skip]: name of the test" for each result.
    private static IEnumerable<string> GetResults(string output, string status)
    {
        string prefix = $"[{status}]: ";
        return output.Split('\n')
            .Where(line => line.StartsWith(prefix, StringComparison.Ordinal))
            .Select(line => line[prefix.Length..]);
    }
}
