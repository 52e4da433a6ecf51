namespace Pinyon.Resp.Tests.Commands;

/// <summary>Covers behavior that Redis's own suite tests only with DEBUG, which Pinyon lacks.</summary>
public sealed class SkippedSuiteTests
{
    [Theory]
    [InlineData("EXPIRE KEY 100 => :0|PERSIST KEY => :0|EXISTS KEY => :0")]
    [InlineData("DEL KEY => :0")]
    [InlineData("DBSIZE => :0|RANDOMKEY => (nil)|KEYS * => []")]
    [InlineData("EVAL return{redis.call('incr',KEYS[1]),redis.call('ttl',KEYS[1])} 1 KEY => [:1, :-1]")]
    [InlineData("MULTI => OK|PING => QUEUED|EXEC => (nil)")]
    [InlineData("UNWATCH => OK|WATCH KEY => OK|MULTI => OK|PING => QUEUED|EXEC => [PONG]")]
    [InlineData("UNWATCH => OK|WATCH KEY => OK|DEL KEY => :0|MULTI => OK|PING => QUEUED|EXEC => [PONG]")]
    [InlineData("UNWATCH => OK|WATCH KEY => OK|FLUSHDB => OK|MULTI => OK|PING => QUEUED|EXEC => [PONG]")]
    public void A_watched_key_that_has_just_expired_is_treated_as_missing(string transcript) =>
        RespCluster.Run(2, async cluster =>
        {
            foreach (string key in new[] { cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1) })
            {
                TestClient client = cluster.Connect();
                await client.PipelineAsync($"SET {key} 5 PX 10", $"WATCH {key}");
                await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(11));

                await client.ExpectAsync(transcript.Replace(" KEY ", $" {key} ").Replace('|', '\n'));
            }
        });

    [Theory]
    [InlineData("RPUSH", "LRANGE {0} 0 -1")]
    [InlineData("SADD", "SMEMBERS {0}")]
    [InlineData("HSET", "HGETALL {0}")]
    [InlineData("ZADD", "ZRANGE {0} 0 -1 WITHSCORES")]
    public void A_copied_collection_equals_its_source_and_survives_its_deletion(string add, string read) =>
        RespCluster.Run(2, async cluster =>
        {
            TestClient client = cluster.Connect();
            foreach ((int count, int owner) in new[] { (4, 0), (4, 1), (4_000, 0), (4_000, 1) })
            {
                string target = cluster.KeyOwnedBy(owner);
                await client.CallAsync([add, "source", .. Enumerable.Range(0, count)]);
                string items = await client.CallAsync(string.Format(read, "source"));

                await client.ExpectAsync($"COPY source {target} REPLACE => :1\nDEL source => :1");

                (await client.CallAsync(string.Format(read, target))).ShouldBe(items);
            }
        });
}
