using System.Text;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Resp;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Values;

namespace Pinyon.Fuzz;

/// <summary>
/// Runs Redis commands on a corrupt collection in a node's store. Each command must allocate little, and either write
/// one complete reply or fail with a <see cref="CacheException"/>. On an intact collection, no command may fail.
/// </summary>
/// <remarks>
/// <code>
/// input = type:u8 origin:u8 step{8} body
/// step  = command:u8 item:u8 count:u8 unused:u8 | 128..255 page:u8 offset:u8 newByte:u8
/// </code>
/// The collection starts as the body, as the result of importing the body, or as one of two paged collections. Steps
/// then run commands and overwrite bytes. Mutating only a stored value would mostly shift its pages, which the first
/// check of an offset detects. Commands such as SPOP and new hash seeds are random, so a finding may need several
/// replays.
/// </remarks>
internal sealed class CollectionTarget : IFuzzTarget
{
    private const int StepLength = 4;
    private const int StepsLength = 8 * StepLength;
    private const int FixedAllocation = 1 << 20;

    /// <summary>The length of an item that has a leaf of its own.</summary>
    private const int LargeItemLength = 1100;

    private const int SmallItemLength = 16;

    /// <summary>The most large items in one command. More would only slow the fuzzer down.</summary>
    private const int MaxLargeItems = 32;

    /// <summary>
    /// The commands of each type, in which {0} is an item, {1} a number, {2} a count, {3} that many items, and {4}
    /// that many pairs of a number and an item.
    /// </summary>
    private static readonly Dictionary<EntryType, string[]> Commands = new()
    {
        [EntryType.Hash] =
        [
            "HSET k {3} {3}", "HDEL k {3}", "HGETALL k", "HKEYS k", "HLEN k", "HSCAN k {1} COUNT {2}", "HMGET k {3}",
            "HRANDFIELD k {2} WITHVALUES", "HRANDFIELD k -{2}", "HINCRBY k {0} 1", "HSETNX k {0} v",
            "HPEXPIREAT k 7000000000{2:d3} FIELDS {2} {3}", "HPEXPIREAT k 1 FIELDS {2} {3}",
            "HPERSIST k FIELDS {2} {3}", "HPTTL k FIELDS {2} {3}", "HSET k {0} {0} {1} {0}",
        ],
        [EntryType.Set] =
        [
            "SADD k {3}", "SREM k {3}", "SMEMBERS k", "SSCAN k {1} COUNT {2}", "SRANDMEMBER k -{2}", "SPOP k {2}",
            "SPOP k", "SMISMEMBER k {3}", "SMOVE k t {0}", "SINTERSTORE t k k", "SUNION k t", "SDIFFSTORE k k t",
            "SINTER k t", "SINTERCARD 2 k k", "ZUNION 1 k",
        ],
        [EntryType.SortedSet] =
        [
            "ZADD k {4}", "ZREM k {3}", "ZRANGE k 0 -1 WITHSCORES", "ZSCAN k {1} COUNT {2}", "ZRANDMEMBER k {2}",
            "ZREVRANK k {0}", "ZREVRANGEBYSCORE k {1} {2}", "ZRANGEBYLEX k [{0} + LIMIT 1 {2}", "ZCOUNT k {2} {1}",
            "ZINTERSTORE t 2 k k", "ZUNIONSTORE k 2 k t", "ZDIFF 2 k t", "ZRANGESTORE t k {2} {1}",
            "ZINCRBY k {2} {0}", "ZPOPMAX k {2}", "ZPOPMIN k {2}", "ZREMRANGEBYSCORE k {2} {1}",
            "ZREMRANGEBYRANK k {2} {1}", "ZMSCORE k {3}",
        ],
        [EntryType.List] =
        [
            "RPUSH k {3}", "LPUSH k {3}", "LTRIM k {2} {1}", "LRANGE k 0 -1", "LINDEX k -{2}", "LPOS k {0} RANK -1",
            "LSET k {2} {0}", "LINSERT k AFTER {0} x", "LREM k -{2} {0}", "LMOVE k k LEFT RIGHT", "LPOP k {2}",
            "RPOP k {2}", "RPOPLPUSH k t",
        ],
    };

    private static readonly PinyonNode Node = new(new PinyonNodeOptions { Name = "fuzz", MemoryBytes = 64 << 20 });

    private readonly MemoryBudget _budget = new(16 << 20);
    private readonly CommandParser _parser = new();
    private readonly Dictionary<(EntryType, Origin), byte[]> _pagedValues = [];

    public CollectionTarget()
    {
        Node.JoinAsync().GetAwaiter().GetResult();
        foreach (EntryType type in Commands.Keys)
        {
            _pagedValues[(type, Origin.TwoLevels)] = CreateValue(type, count: 300, SmallItemLength);
            _pagedValues[(type, Origin.ThreeLevels)] = CreateValue(type, count: 120, LargeItemLength);
        }
    }

    private enum Origin : byte
    {
        Stored,
        Imported,
        TwoLevels,
        ThreeLevels,
    }

    public string[] Assemblies => ["Pinyon.Resp"];

    private static ReadOnlySpan<byte> Key => "k"u8;

    private static ReadOnlySpan<byte> OtherKey => "t"u8;

    public IEnumerable<byte[]> CreateSeeds()
    {
        var random = new Random(1);
        foreach ((int index, EntryType type) in Commands.Keys.Index())
        {
            byte[] packed = CreateValue(type, count: 6, SmallItemLength);
            byte[][] bodies = [packed, Export(type, packed), [], []];
            foreach ((Origin origin, byte[] body) in Enum.GetValues<Origin>().Zip(bodies))
            {
                byte[] steps = random.GetItems<byte>([.. Enumerable.Range(0, 128).Select(i => (byte)i)], StepsLength);
                yield return [(byte)index, (byte)origin, .. steps, .. body];
            }
        }
    }

    public void Run(byte[] input)
    {
        if (input is not [var typeByte, var originByte, .. { Length: >= StepsLength } rest]) return;
        EntryType type = Commands.Keys.ElementAt(typeByte % Commands.Count);
        var origin = (Origin)(originByte % 4);
        byte[]? value = origin switch
        {
            Origin.Stored => rest[StepsLength..],
            Origin.Imported => Import(type, rest[StepsLength..]),
            _ => _pagedValues[(type, origin)],
        };
        if (value is null) return;

        RunSteps(type, origin, value, rest[..StepsLength]);
        Check.That(_budget.UsedBytes == 0);
    }

    private static string GetName(int number, int length) => $"{number}".PadRight(length, '.');

    private static string FormatCommand(string template, int first, int count, int nameLength)
    {
        IEnumerable<int> numbers = Enumerable.Range(first, count);
        bool hasPairs = template.Contains("{4}");
        string items = string.Join(' ', numbers.Select(i => (hasPairs ? $"{i} " : "") + GetName(i, nameLength)));
        return string.Format(null, template, GetName(first, nameLength), first, count, items, items);
    }

    private static byte[] Export(EntryType type, ReadOnlyMemory<byte> stored)
    {
        var sequence = new MemoryStream();
        var exporter = new CollectionExporter(type, stored);
        foreach (ReadOnlyMemory<byte> part in exporter.GetParts()) sequence.Write(part.Span);
        return sequence.ToArray();
    }

    // Page 0 is the header, or the start of a packed collection.
    private static void Overwrite(Keyspace keyspace, int page, int offset, byte newByte)
    {
        if (!keyspace.View.TryRead(Key, out EntryMetadata entry, out var stored) || stored.IsEmpty) return;
        byte[] value = stored.ToArray();
        page %= 1 + (value.Length / ExtentAllocator.PageLength);
        int start = page == 0 ? 0 : CollectionHeader.Size + ((page - 1) * ExtentAllocator.PageLength);
        value[(start + offset) % value.Length] = newByte;
        Check.That(keyspace.Set(Key, value, entry.Attributes) is null);
    }

    // Removes one RESP2 value from the start of a reply.
    private static void SkipValue(ref ReadOnlySpan<byte> reply)
    {
        int lineLength = reply.IndexOf("\r\n"u8);
        Check.That(lineLength > 0, "The reply is incomplete");
        byte prefix = reply[0];
        int length = prefix is (byte)'$' or (byte)'*' ? int.Parse(reply[1..lineLength], provider: null) : -1;
        Check.That(length >= -1);
        reply = reply[(lineLength + 2)..];
        if (prefix == '$' && length >= 0) reply = reply[(length + 2)..];
        for (int i = 0; prefix == '*' && i < length; i++) SkipValue(ref reply);
    }

    // Two thirds of a hash's fields expire, and half of those have expired. The fixed seed makes inputs repeatable.
    private byte[] CreateValue(EntryType type, int count, int nameLength)
    {
        using var editor = CollectionEditor.Create(type, _budget);
        editor.Header.Seed = 1;
        long[] times = [0, 1, ExpirationIndex.MaxTime];
        for (int i = 0; i < count; i++)
        {
            byte[] name = Encoding.ASCII.GetBytes(GetName(i, nameLength));
            if (type is EntryType.Hash) new HashCollection(editor).Set(name, "1"u8, times[i % times.Length]);
            else if (type is EntryType.Set) new HashCollection(editor).Set(name);
            else if (type is EntryType.SortedSet) new SortedSetCollection(editor).Set(name, i / 2);
            else new ListCollection(editor).Insert(i, name);
        }

        return editor.ToStoredValue(int.MaxValue);
    }

    // Returns the stored form of an item sequence, or null if the sequence is invalid.
    private byte[]? Import(EntryType type, byte[] sequence)
    {
        try
        {
            using CollectionEditor editor = CollectionImporter.Import(type, sequence, _budget, CancellationToken.None);
            return editor.ToStoredValue(int.MaxValue);
        }
        catch (FormatException)
        {
            return null;
        }
    }

    private void RunSteps(EntryType type, Origin origin, byte[] value, byte[] steps)
    {
        CacheGroup group = Node.GetGroup(PinyonNodeOptions.DefaultGroup);
        using ProcedureContext context = group.Api.CreateProcedureContext(ProcedureKind.Update);
        context.Declare(Key);
        context.Declare(OtherKey);
        Check.That(context.TryBegin());
        var keyspace = new Keyspace(context, Node.Api.UnixClock, observer: null, context.MaxResultLength, _budget);
        keyspace.Remove(OtherKey);
        Check.That(keyspace.Set(Key, value, keyspace.CreateAttributes() with { Type = type }) is null);

        bool isIntact = origin is not Origin.Stored;
        int nameLength = origin is Origin.ThreeLevels ? LargeItemLength : SmallItemLength;
        foreach (byte[] step in steps.Chunk(StepLength))
        {
            if (step[0] >= 128)
            {
                Overwrite(keyspace, step[1], step[2], step[3]);
                isIntact = false;
                continue;
            }

            string template = Commands[type][step[0] % Commands[type].Length];
            int count = 1 + (origin is Origin.ThreeLevels ? step[2] % MaxLargeItems : step[2]);
            Try(() => Execute(FormatCommand(template, step[1], count, nameLength), keyspace));
        }

        if (type is EntryType.Hash) Try(() => RemoveExpiredFields(keyspace));
        Try(() =>
        {
            if (!context.TryRead(Key, out EntryMetadata entry, out ReadOnlySpan<byte> stored)) return;
            byte[] sequence = Export(entry.Attributes.Type, stored.ToArray());
            if (isIntact) Check.That(Import(entry.Attributes.Type, sequence) is not null);
        });

        void Try(Action action)
        {
            try
            {
                action();
            }
            catch (CacheException) when (!isIntact)
            {
                // The client gets the exception's message as an error.
            }
        }
    }

    private static void RemoveExpiredFields(Keyspace keyspace)
    {
        using var hash = HashCollection.Open(keyspace, Key, EntryType.Hash, OpenMode.Maintain);
        if (hash.RemoveExpired(maxCount: 64)) hash.Commit();
    }

    private void Execute(string line, Keyspace keyspace)
    {
        using var request = new RespWriter();
        string[] words = line.Split(' ');
        request.WriteArrayHeader(words.Length);
        Array.ForEach(words, request.WriteBulkString);
        _parser.Parse(request.WrittenSpan, out CommandArguments arguments, out _);

        using var reply = new RespWriter();
        var command = (DataCommand)RespServerFactory.Commands.Resolve(arguments, out _)!;
        keyspace.TryPeek(Key, out EntryMetadata source);
        keyspace.TryPeek(OtherKey, out EntryMetadata other);
        long maxAllocation = Check.GetMaxAllocation(FixedAllocation, request.Length + source.Length + other.Length);
        long before = GC.GetAllocatedBytesForCurrentThread();
        try
        {
            command.Handler(arguments, keyspace, reply);
        }
        finally
        {
            Check.That(GC.GetAllocatedBytesForCurrentThread() - before <= maxAllocation);
        }

        ReadOnlySpan<byte> unread = reply.WrittenSpan;
        SkipValue(ref unread);
        Check.That(unread.IsEmpty);
    }
}
