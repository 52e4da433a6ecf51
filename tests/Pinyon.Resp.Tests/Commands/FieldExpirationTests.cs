using Pinyon.Resp.Collections;
using Pinyon.Values;

namespace Pinyon.Resp.Tests.Commands;

public sealed class FieldExpirationTests
{
    [Fact]
    public void Field_expiration_commands_reply_as_Redis_does() => Transcript.ExpectEverywhere("""
        HTTL h FIELDS 2 a b => [:-2, :-2]
        HEXPIRE h 9 FIELDS 1 a => [:-2]
        HSET h a 1 b "" c 3 => :3
        HEXPIRE h 100 XX FIELDS 1 a => [:0]
        HEXPIRE h 100 GT FIELDS 1 a => [:0]
        HEXPIRE h 100 LT FIELDS 3 a b z => [:1, :1, :-2]
        HEXPIRE h 200 NX FIELDS 1 a => [:0]
        HINCRBY h a 1 => :2
        HINCRBYFLOAT h a 0.5 => 2.5
        RENAME h g => OK
        HTTL g FIELDS 3 a b c => [:100, :100, :-1]
        HGETALL g => [a, 2.5, b, , c, 3]
        TTL g => :-1
        HSET g a 1 => :0
        HPERSIST g FIELDS 3 a b z => [:-1, :1, :-2]
        HPEXPIREAT g 4000000000001 FIELDS 1 a => [:1]
        HEXPIRETIME g FIELDS 1 a => [:4000000001]
        HPEXPIRETIME g FIELDS 1 a => [:4000000000001]
        HEXPIRE g 0 NX FIELDS 3 a b b => [:0, :2, :-2]
        HEXPIREAT g 1 FIELDS 2 a c => [:2, :2]
        EXISTS g => :0
        HEXPIRE h -1 FIELDS 1 a => -ERR invalid expire time, must be >= 0
        HPEXPIREAT h 70368744177664 FIELDS 1 a => -ERR invalid expire time in 'hpexpireat' command
        HEXPIRE h 9 NX XX FIELDS 1 a => -ERR Mandatory argument FIELDS is missing or not at the right position
        HEXPIRE h 9 NX FIELDS 1 => -ERR The `numfields` parameter must match the number of arguments
        HTTL h FIELDS 0 a => -ERR Number of fields must be a positive integer
        SET s x => OK
        HTTL s x 1 a => -WRONGTYPE…
        """);

    [Theory]
    [InlineData(10, false)]
    [InlineData(10, true)]
    [InlineData(600, false)]
    [InlineData(600, true)]
    [Trait("Tier", "integration")]
    public void Random_field_expiration_commands_match_a_reference_model(int fields, bool hasEmbeddedOwner) =>
        RespCluster.Run(1, async cluster =>
        {
            var owner = hasEmbeddedOwner ? await cluster.Virtual.AddAsync() : cluster.Virtual.Nodes[0];
            string key = Enumerable.Range(0, 99).Select(i => $"h{i}").First(k => cluster.Virtual.GetOwner(k) == owner);
            TestClient client = cluster.Connect();
            var random = new Random(fields);
            Dictionary<string, int> lastRounds = [];
            for (int round = 0; round < 40; round++)
            {
                string[] added = Pick();
                (await client.CallAsync(["HSET", key, .. added.SelectMany(name => new[] { name, $"{name,40}" })]))
                    .ShouldBe($":{added.Count(name => !lastRounds.ContainsKey(name))}");
                foreach (string name in added) lastRounds[name] = int.MaxValue;

                int rounds = random.Next(4);
                string[] expiring = [.. Pick().Union(Pick())];
                await client.CallAsync(
                    ["HPEXPIRE", key, (1_000 * rounds) + 990, "FIELDS", expiring.Length, .. expiring]);
                foreach (string name in expiring.Where(lastRounds.ContainsKey)) lastRounds[name] = round + rounds;
                await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
                lastRounds = lastRounds.Where(field => field.Value > round).ToDictionary();

                string[] removed = Pick()[..1];
                await client.ExpectAsync($"HDEL {key} {removed[0]} => :{removed.Count(lastRounds.Remove)}");
                await client.ExpectAsync($"HLEN {key} => :{lastRounds.Count}");
                Check(await client.RequestAsync("HKEYS", key));
                Check(await client.RequestAsync("HRANDFIELD", key, fields));
                Check((await client.RequestAsync("HSCAN", key, 0, "COUNT", fields, "NOVALUES")).Items[1]);
            }

            string[] Pick() => [.. Enumerable.Range(0, fields / 3).Select(_ => $"f{random.Next(fields)}").Distinct()];
            void Check(RespReply names) =>
                names.Items.Select(name => name.Text).Order().ShouldBe(lastRounds.Keys.Order());
        });

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void An_unread_field_that_expires_triggers_tracking_and_WATCH_and_events(int owner) =>
        RespCluster.Run(2, async cluster =>
        {
            string key = cluster.KeyOwnedBy(owner);
            TestClient client = cluster.Connect();
            TestClient subscriber = cluster.Connect();
            await client.PipelineAsync("HSET h a 1 b 2", "HEXPIRE h 5 FIELDS 1 a", $"RENAME h {key}", $"WATCH {key}");
            await subscriber.PipelineAsync("CONFIG SET notify-keyspace-events Kh", $"SUBSCRIBE __keyspace@0__:{key}");
            await client.PipelineAsync("HELLO 3", "CLIENT TRACKING ON", $"EXISTS {key}");
            (await client.IsSilentAsync(TimeSpan.FromSeconds(4))).ShouldBeTrue();

            (await client.ReadAsync()).ShouldBe($">[invalidate, [{key}]]");
            (await subscriber.ReadAsync()).ShouldEndWith("hexpired]");
            await client.ExpectAsync("MULTI => OK\nEXEC => (nil)");
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_hash_expires_with_its_last_field_after_its_owner_changes(bool isKilled) => RespCluster.Run(
        2,
        async cluster =>
        {
            string key = cluster.KeyOwnedBy(1);
            string[] names = [.. Enumerable.Range(0, 2_000).Select(static i => $"f{i}")];
            TestClient client = cluster.Connect();
            await client.CallAsync(["HSET", key, .. names.SelectMany(static name => new[] { name, name })]);
            await client.CallAsync(["HEXPIRE", key, 30, "FIELDS", names.Length, .. names]);

            if (isKilled) cluster.Virtual.Kill(cluster.Virtual.Nodes[1]);
            else await cluster.Virtual.StopAsync(cluster.Virtual.Nodes[1]);

            await client.ExpectAsync($"EXISTS {key} => :1");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(31));
            await client.ExpectAsync($"EXISTS {key} => :0");
        },
        node => node.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 1));

    [Fact]
    public void Hashes_on_an_embedded_node_expire_with_their_last_field() => RespCluster.Run(1, async cluster =>
    {
        await cluster.Virtual.AddAsync();
        TestClient client = cluster.Connect();
        for (int i = 0; i < 20; i++) await client.PipelineAsync($"HSET h{i} a 1", $"HEXPIRE h{i} 1 FIELDS 1 a");

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));

        await client.ExpectAsync("DBSIZE => :0");
    });

    [Fact]
    [Trait("Tier", "integration")]
    public void A_scan_expires_hashes_that_overflow_the_expiration_queue() => RespCluster.Run(
        1,
        async cluster =>
        {
            const int KeyBytes = 30_000;
            TestClient client = cluster.Connect();
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(5));
            long count = 2 * cluster.Virtual.Nodes[0].Node.Api.MemoryPlan.QueueBytes / KeyBytes;
            for (int i = 0; i < count; i++)
            {
                string key = $"{i}".PadRight(KeyBytes, 'x');
                await client.PipelineAsync($"HSET {key} a 1", $"HEXPIRE {key} 5 FIELDS 1 a");
            }

            await client.ExpectAsync($"DBSIZE => :{count}");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(10));
            await client.ExpectAsync("DBSIZE => :0");
        },
        node => node.Configure(options => options.MemoryBytes = 64 << 20));

    [Fact]
    public void A_write_just_after_the_last_field_expires_creates_a_new_hash() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        await client.PipelineAsync("HSET h a 1", "EXPIRE h 100", "HPEXPIRE h 2 FIELDS 1 a");
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(2));

        await client.ExpectAsync("HINCRBY h a 5 => :5\nTTL h => :-1");
    });

    [Fact]
    public void The_import_format_of_a_hash_preserves_field_expiration_times() => RespCluster.Run(1, async cluster =>
    {
        byte[] sequence = [2, 1, (byte)'a', 0, 1, (byte)'b', 0, 1, (byte)'b', .. BitConverter.GetBytes(1L << 45)];
        byte[] stored = Import(sequence);
        await cluster.Virtual.Nodes[0].GetGroup().SetAsync("h", new CacheValue(stored) { Type = EntryType.Hash });

        await cluster.Connect().ExpectAsync($"HPEXPIRETIME h FIELDS 2 a b => [:-1, :{1L << 45}]");
        new CollectionExporter(EntryType.Hash, stored).GetParts().SelectMany(part => part.ToArray()).ShouldBe(sequence);
        Should.Throw<FormatException>(() => Import([.. sequence, .. sequence[^10..]]));

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(5));
        byte[] expired = Import([1, 1, (byte)'a', 0, 1, (byte)'a', .. BitConverter.GetBytes(1L)]);
        await cluster.Virtual.Nodes[0].GetGroup().SetAsync("h", new CacheValue(expired) { Type = EntryType.Hash });
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
        await cluster.Connect().ExpectAsync("EXISTS h => :0");

        static byte[] Import(byte[] items)
        {
            using var editor = CollectionImporter.Import(EntryType.Hash, items, new MemoryBudget(8 << 20), default);
            return editor.ToStoredValue(1 << 20);
        }
    });
}
