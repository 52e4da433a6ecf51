namespace Pinyon.Server.Tests.Configuration.Groups;

/// <summary>Tests when a server must state the replica count of the groups that protect entries.</summary>
public sealed class ProtectedGroupTests
{
    private const string Join = "--join 127.0.0.1:7000";

    [Theory]
    [InlineData($"--eviction-scope volatile {Join}", "The group 'default' ")]
    [InlineData($"--eviction-scope volatile --demo --groups a,b;replicas=1 {Join}", "The groups 'default', 'a' ")]
    [InlineData($"--groups a;eviction-scope=none,b {Join}", "The group 'a' ")]
    [InlineData("--eviction-scope none --name a --static a=127.0.0.1:7946,b=127.0.0.1:7000", "The group 'default' ")]
    [InlineData("--eviction-scope none --etcd 127.0.0.1:7000", "The group 'default' ")]
    [InlineData("--eviction-scope none --min-members 2", "The group 'default' ")]
    public void A_member_without_a_count_gets_one_error_that_names_the_groups(string flags, string start)
    {
        string error = new TestMachine().ErrorsOf(flags.Split(' ')).ShouldHaveSingleItem();

        error.ShouldStartWith(start);
        error.ShouldContain("--replicas to 1");
    }

    [Theory]
    [InlineData("", "default=0")]
    [InlineData("--join 127.0.0.1:7946", "default=0")]
    [InlineData($"--replicas 0 {Join}", "default=0")]
    [InlineData($"--replicas 1 --demo {Join}", "default=1 scores=1")]
    [InlineData($"--groups default;replicas=2 --demo {Join}", "default=2 scores=0")]
    [InlineData("-port 8001", "default=0 scores=0")]
    [InlineData("-port 8081 -regport 8080", "default=0")]
    public void A_single_server_a_stated_count_and_the_flags_of_other_caches_start(string flags, string expected)
    {
        PinyonOptions node = new TestMachine().OptionsOf($"--eviction-scope volatile {flags}".Trim().Split(' ')).Node;

        node.Groups.Select(group => $"{group.Name}={group.ReplicaCount}").ShouldBe(expected.Split(' '));
        node.ClientGroupDefaults!.ReplicaCount.ShouldBe(node.Groups[0].ReplicaCount);
    }
}
