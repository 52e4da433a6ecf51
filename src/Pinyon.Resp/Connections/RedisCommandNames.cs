using System.Collections.Frozen;

namespace Pinyon.Resp.Connections;

/// <summary>
/// The names of the commands of Redis 7.4, and of some newer ones. A command that is listed here but has no row in the
/// <see cref="CommandTable"/> is reported as unsupported rather than as unknown.
/// </summary>
internal static class RedisCommandNames
{
    private const string Names = """
        acl append asking auth bgrewriteaof bgsave bitcount bitfield bitfield_ro bitop bitpos blmove blmpop blpop brpop
        brpoplpush bzmpop bzpopmax bzpopmin client cluster command config copy dbsize debug decr decrby del discard dump
        echo eval eval_ro evalsha evalsha_ro exec exists expire expireat expiretime failover fcall fcall_ro flushall
        flushdb function geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro
        geosearch geosearchstore get getbit getdel getex getrange getset hdel hello hexists hget hgetall hincrby
        hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset hsetnx hstrlen hvals incr incrby incrbyfloat info keys
        lastsave latency lcs lindex linsert llen lmove lmpop lolwut lpop lpos lpush lpushx lrange lrem lset ltrim memory
        mget migrate module monitor move mset msetnx multi object persist pexpire pexpireat pexpiretime pfadd pfcount
        pfdebug pfmerge pfselftest ping psetex psubscribe psync pttl publish pubsub punsubscribe quit randomkey readonly
        readwrite rename renamenx replconf replicaof reset restore restore-asking role rpop rpoplpush rpush rpushx sadd
        save scan scard script sdiff sdiffstore select sentinel set setbit setex setnx setrange shutdown sinter
        sintercard sinterstore sismember slaveof slowlog smembers smismember smove sort sort_ro spop spublish
        srandmember srem sscan ssubscribe strlen subscribe substr sunion sunionstore sunsubscribe swapdb sync time touch
        ttl type unlink unsubscribe unwatch wait watch xack xadd xautoclaim xclaim xdel xgroup xinfo xlen xpending
        xrange xread xreadgroup xrevrange xsetid xtrim zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard
        zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore
        zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank
        zscan zscore zunion zunionstore
        client|caching client|getname client|getredir client|id client|info client|kill client|list client|no-evict
        client|pause client|reply client|setname client|tracking client|trackinginfo client|unblock client|unpause
        cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|count-failure-reports cluster|countkeysinslot
        cluster|delslots cluster|delslotsrange cluster|failover cluster|flushslots cluster|forget cluster|getkeysinslot
        cluster|info cluster|keyslot cluster|links cluster|meet cluster|myid cluster|nodes cluster|replicas
        cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|shards
        cluster|slaves cluster|slots command|count command|docs command|getkeys command|getkeysandflags command|info
        command|list config|get config|resetstat config|rewrite config|set latency|doctor latency|graph
        latency|histogram latency|history latency|latest latency|reset memory|doctor memory|malloc-stats memory|purge
        memory|stats memory|usage object|encoding object|freq object|idletime object|refcount pubsub|channels
        pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub slowlog|get slowlog|len slowlog|reset
        hexpire hexpireat hexpiretime hpersist hpexpire hpexpireat hpexpiretime hpttl httl waitaof client|no-touch
        cluster|myshardid script|debug delex hgetdel hgetex hsetex
        """;

    private static readonly FrozenSet<string> All = Names
        .Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries)
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>Returns true if Redis has a command, or a subcommand such as <c>client|pause</c>.</summary>
    public static bool Contains(string name) => All.Contains(name);
}
