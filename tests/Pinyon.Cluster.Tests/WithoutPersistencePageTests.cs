using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests;

/// <summary>Runs the recipes of docs/operate/without-persistence.md unchanged.</summary>
public sealed class WithoutPersistencePageTests
{
    private static readonly GuidePage Page = new("operate/without-persistence.md");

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
}
