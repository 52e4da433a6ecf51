using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.L1;

namespace Pinyon.Stress.Tests.Typed;

/// <summary>Races the lock-free hits of an L1 cache with everything that changes its table or ends a copy.</summary>
public sealed class L1RaceTests(ITestOutputHelper output)
{
    private const int RowCount = 600;

    /// <summary>The rows that are read most of the time, so that they have a verdict when they change.</summary>
    private const int HotRowCount = 8;

    private readonly long[] _origin = new long[RowCount];
    private readonly long[] _acknowledged = new long[RowCount];
    private volatile bool _isStopping;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_lookup_finds_exactly_its_own_entry_while_the_table_grows_shifts_and_shrinks()
    {
        const int Permanent = 300;
        var writeLock = new OrderedLock();
        var table = new L1Table<Guid>(writeLock);
        for (int id = 0; id < Permanent; id++) table.PutLocked(ToKey(id), new Entry(id));
        Task[] readers = [.. Enumerable.Range(0, 4).Select(seed => Task.Run(() => Read(seed), Token))];

        var random = new Random(1);
        for (int round = 0; round < Tier.Size(usual: 200, full: 2000); round++)
        {
            Entry[] added = [.. Enumerable.Range(Permanent, random.Next(3000)).Select(id => new Entry(id))];
            foreach (Entry entry in added.Append(new Entry(random.Next(Permanent))))
            {
                using (writeLock.Enter()) table.PutLocked(ToKey(entry.Id), entry);
            }

            random.Shuffle(added);
            foreach (Entry entry in added)
            {
                using (writeLock.Enter()) Assert.True(table.RemoveLocked(L1Key.Of(ToKey(entry.Id)).Hash, entry));
            }
        }

        _isStopping = true;
        await Task.WhenAll(readers);

        void Read(int seed)
        {
            for (var ids = new Random(seed); !_isStopping;)
            {
                int id = ids.Next(2 * Permanent);
                table.Find(L1Key.Of(ToKey(id)), out L1Entry? found, out _);
                if (found is not null || id < Permanent) Assert.Equal(id, (found as Entry)?.Id);
            }
        }
    }

    [Fact]
    public async Task No_hit_is_stale_or_of_another_key_during_writes_removals_evictions_and_lease_expiry()
    {
        int port = Ports.Next();
        using var relay = new Relay(TimeSpan.Zero);
        int link = relay.Add(port);
        await using PinyonHost owner = await StartAsync(options =>
        {
            options.Name = "owner";
            options.PeerEndpoint = new IPEndPoint(IPAddress.Loopback, port);
            options.Members.Add(new Member("owner", $"127.0.0.1:{link}"));
        });
        await using PinyonHost client = await StartAsync(options => options.Servers = $"127.0.0.1:{link}");
        Task[] callers =
        [
            .. Enumerable.Range(0, 6).Select(seed => Task.Run(() => ReadAsync(seed < 2 ? owner : client, seed), Token)),
            Task.Run(() => WriteAsync(owner), Token),
        ];

        try
        {
            for (int round = 0; round < Tier.Size(usual: 2, full: 10, release: 40); round++)
            {
                long hits = CountHits(client);
                await UntilProgressAsync(() => CountHits(client) > hits + 20_000, writes: 300);

                // A write of a copied key completes only when the client's lease has expired.
                relay.Cut(link);
                await UntilProgressAsync(() => true, writes: 100);
                relay.Heal(link);
            }
        }
        finally
        {
            _isStopping = true;
        }

        await Task.WhenAll(callers);
        output.WriteLine($"{CountHits(owner):N0} and {CountHits(client):N0} hits, {_origin.Sum():N0} writes");

        Task UntilProgressAsync(Func<bool> condition, int writes)
        {
            long goal = _acknowledged.Sum() + writes;
            return Wait.UntilAsync(async () =>
            {
                await Task.WhenAll(callers.Where(caller => caller.IsFaulted));
                return condition() && _acknowledged.Sum() >= goal;
            });
        }
    }

    // Both halves of the key depend on the ID, so a torn key belongs to no row.
    private static Guid ToKey(int id) => new(id, 0, 0, 0, 0, 0, 0, 0, 0, (byte)(id >> 8), (byte)id);

    private static int ToId(Guid key) => BitConverter.ToInt32(key.ToByteArray());

    private static TypedEntryOptions GetOptions(int id) =>
        new() { Tags = [$"row {id}"], TimeToLive = Timeout.InfiniteTimeSpan };

    private static ITypedGroup<Guid, Row> Rows(PinyonHost host) =>
        host.Services.GetRequiredService<ITypedGroup<Guid, Row>>();

    private static long CountHits(PinyonHost host) => host.Node.GetGroup("rows").Api.L2.Counters.L1Hits.Value;

    // The budget holds a third of the rows, so entries are evicted all the time.
    private Task<PinyonHost> StartAsync(Action<PinyonOptions> configure) => PinyonHost.StartAsync(
        pinyon => pinyon.Configure(configure)
            .Configure(options => options.MemoryBytes = 16 << 20)
            .Configure(options => options.MaxTypedLocalBytes = RowCount / 3 * 400)
            .Configure(options => options.RequestTimeout = TimeSpan.FromSeconds(30))
            .AddGroup(
                "rows",
                (Guid key, CancellationToken _) => Task.FromResult(new Row(ToId(key), _origin[ToId(key)])),
                entryOptions: (key, _) => GetOptions(ToId(key))),
        Token);

    private async Task WriteAsync(PinyonHost owner)
    {
        ITypedGroup<Guid, Row> rows = Rows(owner);
        for (var random = new Random(1); !_isStopping;)
        {
            int id = random.Next(2 * HotRowCount);
            long number = Interlocked.Increment(ref _origin[id]);
            await (random.Next(50) switch
            {
                0 => rows.Untyped.ClearAsync(Token).AsTask(),
                < 15 => rows.RemoveByTagAsync($"row {id}", Token).AsTask(),
                < 30 => rows.RemoveAsync(ToKey(id), Token).AsTask(),
                _ => rows.SetAsync(ToKey(id), new Row(id, number), GetOptions(id), Token).AsTask(),
            });
            Volatile.Write(ref _acknowledged[id], number);
            await Task.Delay(TimeSpan.FromMilliseconds(1), TimeProvider.System, Token);
        }
    }

    // A read that waits does not stop its reader, so that hits go on while the link is cut.
    private async Task ReadAsync(PinyonHost host, int seed)
    {
        ITypedGroup<Guid, Row> rows = Rows(host);
        var random = new Random(seed);
        Task[] reads = [.. Enumerable.Repeat(Task.CompletedTask, 2 * HotRowCount)];
        for (int step = 0; !_isStopping; step++)
        {
            int id = random.Next(random.Next(20) == 0 ? RowCount : HotRowCount);
            int lane = id < HotRowCount ? id : HotRowCount + (id % HotRowCount);
            if (reads[lane].IsFaulted) await reads[lane];
            if (reads[lane].IsCompleted) reads[lane] = CheckAsync(id, Volatile.Read(ref _acknowledged[id]));
            if (step % 1000 == 0) await Task.Delay(TimeSpan.FromMilliseconds(1), TimeProvider.System, Token);
        }

        await Task.WhenAll(reads);

        async Task CheckAsync(int id, long acknowledged)
        {
            Row? row = await rows.GetAsync(ToKey(id), Token);
            Assert.Equal(id, row?.Id);
            Assert.InRange(row!.Number, acknowledged, Volatile.Read(ref _origin[id]));
        }
    }

    private sealed class Entry(int id) : L1Entry
    {
        public int Id => id;

        public override long Size => 1;
    }
}
