using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs the recipes of docs/operate/without-persistence.md unchanged.</summary>
public sealed class WithoutPersistencePageTests
{
    private const string Name = "operate/without-persistence.md";

    private static readonly GuidePage Page = new(Name);

    [Fact]
    public Task A_single_node_keeps_its_entries_when_it_is_upgraded_through_a_temporary_node()
    {
        Tier.RequireProgram("redis-cli");
        return Page.TypeAsync("Upgrade a single node");
    }

    [Fact]
    public Task An_append_only_file_of_Redis_is_imported_with_its_databases_and_expiration_times()
    {
        Tier.RequireProgram("redis-server");
        return Page.TypeAsync("Import a Redis database");
    }

    /// <summary>Runs the page's import after a command that keeps it from being complete.</summary>
    [Theory]
    [InlineData("redis-cli -p 6390 -n 20 SET a twenty", "above 15", 0)]
    [InlineData("seq 6000 | sed \"s/.*/RPUSH large $(printf %04000d 0)/\" | redis-cli -p 6390", "failed", 0)]
    [InlineData("seq 6000 | sed \"s/.*/SET k& $(printf %04000d 0)/\" | redis-cli -p 6390", "evicted", 0)]
    [InlineData("redis-cli -p 6390 SETRANGE large 20000000 x", "failed", 0)]
    [InlineData("redis-cli -p 6390 XADD stream '*' a b", "failed", 0)]
    [InlineData("redis-cli -p 9727 SET mine 1", "not empty", 1)]
    public Task An_import_that_would_lose_data_fails_and_changes_nothing(string spoil, string error, int keys)
    {
        Tier.RequireProgram("redis-server");
        string page = GuidePage.Read(Name);
        string[] commands = [.. ShownCommand.In(page).Select(command => command.Line)];
        string[] import = commands[Array.FindIndex(commands, line => line.Contains("aof-use-rdb-preamble"))..];
        int end = Array.FindIndex(import, line => line.Contains(".base.aof"));
        string script = $"""
            {commands[0].Replace("--resp", "--memory 16MB --resp", StringComparison.Ordinal)}
            {commands[1]}
            redis-server --port 6390 --save '' --databases 32 >redis.log &
            until redis-cli -p 6390 SET a zero; do sleep 0.2; done
            {spoil} >/dev/null
            {string.Join('\n', import[..(end + 1)])} >import.log 2>&1
            status=$?
            """;
        string checks = $"""
            $ echo "exit code $status"; cat import.log
            exit code 1
            …{error}…
            $ redis-cli -p 9727 --raw DBSIZE
            {keys}
            """;
        return GuidePage.FromConsole(checks, preparation: script).TypeAsync();
    }
}
