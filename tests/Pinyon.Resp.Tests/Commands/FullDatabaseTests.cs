using Pinyon.Resp.Keyspaces;
using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Commands;

/// <summary>Tests a database that has no memory for more keys that may not be evicted.</summary>
public sealed class FullDatabaseTests
{
    private const string Oom = $"-{KeyspaceErrors.OutOfMemory}";

    private static readonly string Long = new('x', 2000);

    /// <summary>The node that owns the test's keys.</summary>
    public enum Owner
    {
        ClientsNode,
        OtherServer,
        EmbeddedNode,
    }

    public static MatrixTheoryData<Owner, EvictionScope> OwnersAndScopes =>
        new(Enum.GetValues<Owner>(), [EvictionScope.None, EvictionScope.Volatile]);

    public static TheoryData<Owner> Owners => new(Enum.GetValues<Owner>());

    [Theory]
    [MemberData(nameof(OwnersAndScopes))]
    [Trait("Tier", "integration")]
    public void Commands_in_a_full_database_fail_only_if_they_need_memory(Owner owner, EvictionScope scope) =>
        Run(owner, scope, async (client, tag) =>
        {
            await client.ExpectAsync($"MSET {tag}a 1 {tag}b 2 {tag}long {Long} => OK");
            await FillAsync(client, tag, valueLength: 1000);

            await client.ExpectAsync($"""
                SET {tag}new {Long} => {Oom}
                SET {tag}a {Long} GET => {Oom}
                SETNX {tag}new {Long} => {Oom}
                GETSET {tag}a {Long} => {Oom}
                MSET {tag}new {Long} => {Oom}
                MSETNX {tag}new {Long} => {Oom}
                APPEND {tag}a {Long} => {Oom}
                SETRANGE {tag}a 100000 x => {Oom}
                COPY {tag}long {tag}new => {Oom}
                RENAME {tag}long {tag}new => {Oom}
                MGET {tag}a {tag}new {tag}long => [1, (nil), {Long}]
                INCR {tag}a => :2
                EXPIRE {tag}long 100 => :1
                TTL {tag}long => :100
                PERSIST {tag}long => :1
                TTL {tag}long => :-1
                GETEX {tag}a EX 100 => 2
                TTL {tag}a => :100
                GETEX {tag}a PERSIST => 2
                TTL {tag}a => :-1
                GETDEL {tag}b => 2
                DEL {tag}long {tag}0 => :2
                SET {tag}new {Long} => OK
                """);
        });

    [Theory]
    [MemberData(nameof(Owners))]
    public void PERSIST_fails_and_keeps_the_TTL_when_unevictable_memory_is_full(Owner owner) =>
        Run(owner, EvictionScope.Volatile, async (client, tag) =>
        {
            await FillAsync(client, tag, valueLength: 1000);

            await client.ExpectAsync($"""
                SET {tag}a {Long} EX 100 => OK
                PERSIST {tag}a => {Oom}
                GETEX {tag}a PERSIST => {Oom}
                TTL {tag}a => :100
                DEL {tag}0 {tag}1 {tag}2 => :3
                PERSIST {tag}a => :1
                """);
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void EXPIRE_in_a_full_database_either_takes_effect_or_fails_with_OOM() =>
        Run(Owner.ClientsNode, EvictionScope.None, async (client, tag) =>
        {
            int count = await FillAsync(client, tag, valueLength: 100);

            string[] replies = await client.PipelineAsync(
                [.. Enumerable.Range(0, count).SelectMany(i => new[] { $"EXPIRE {tag}{i} 100", $"TTL {tag}{i}" })]);

            replies.Chunk(2).Select(pair => $"{pair[0]} {pair[1]}").Distinct().ShouldBe([":1 :100", $"{Oom} :-1"]);
        });

    // Runs a test with a client, and with a hash tag whose keys belong to the given owner.
    [Fact]
    public void MEMORY_DOCTOR_explains_why_a_write_was_refused() =>
        Run(Owner.ClientsNode, EvictionScope.None, async (client, tag) =>
        {
            (await client.CallAsync("MEMORY", "DOCTOR")).ShouldNotContain("OOM");

            await FillAsync(client, tag, valueLength: 1000);

            (await client.CallAsync("MEMORY", "DOCTOR")).ShouldContain("Writes to the group 'default' that failed");
        });

    private static void Run(Owner owner, EvictionScope scope, Func<TestClient, string, Task> test) => RespCluster.Run(
        owner is Owner.OtherServer ? 2 : 1,
        async cluster =>
        {
            if (owner is Owner.EmbeddedNode) await cluster.Virtual.AddAsync();
            VirtualNode node = cluster.Virtual.Nodes[^1];
            IEnumerable<string> tags = Enumerable.Range(0, 100).Select(number => $"{{{number}}}");
            await test(cluster.Connect(), tags.First(tag => cluster.Virtual.GetOwner(tag) == node));
        },
        pinyon => pinyon
            .Configure(options => options.MemoryBytes = 4 << 20)
            .AddGroup(PinyonNodeOptions.DefaultGroup, group =>
            {
                group.EvictionScope = scope;
                group.ReplicaCount = 0;
                group.UseHashTags = true;
            }));

    // Writes keys until one is refused, and returns their number.
    private static async Task<int> FillAsync(TestClient client, string tag, int valueLength)
    {
        string value = new('v', valueLength);
        for (int count = 0; count < 100_000; count++)
        {
            if (await client.CallAsync("SET", $"{tag}{count}", value) is Oom) return count;
        }

        throw new InvalidOperationException("The database has not become full.");
    }
}
