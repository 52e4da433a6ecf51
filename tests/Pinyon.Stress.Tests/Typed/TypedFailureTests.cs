namespace Pinyon.Stress.Tests.Typed;

/// <summary>Kills and freezes instances of an application while all of them read and write a typed group.</summary>
public sealed class TypedFailureTests : IAsyncDisposable
{
    private const int ReadersPerInstance = 2;
    private const int RowsPerRead = 6;

    /// <summary>The writes of each row in a phase. They are few, so that most reads can hit local objects.</summary>
    private const int WritesPerPhase = 4;

    private static readonly int[] AllIds = [.. Enumerable.Range(0, RowTable.RowCount)];

    private readonly string _path = Path.GetTempFileName();
    private readonly RowInstance[] _instances = [new("a"), new("b"), new("c")];
    private readonly CancellationTokenSource _stopping = new();
    private readonly List<Task> _callers = [];
    private readonly RowTable _table;
    private readonly RowChecker _checker;

    public TypedFailureTests()
    {
        _table = new RowTable(_path);
        _checker = new RowChecker(_table);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    // A busy machine must not reach the request timeout.
    private string[] Settings =>
        [$"--Table={_path}", "--Pinyon:RequestTimeout=00:00:30", .. _instances.Select(each => each.MemberSetting)];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task No_typed_read_is_stale_and_no_survivor_fails_when_an_instance_is_killed_or_frozen(bool entities)
    {
        string[] settings = [.. Settings, $"--Entities={entities}"];
        await Task.WhenAll(_instances.Select(instance => instance.StartAsync(settings)));
        await WaitUntilSettledAsync();
        foreach (int id in AllIds) _callers.Add(Task.Run(() => WriteAsync(id), Token));
        for (int i = 0; i < ReadersPerInstance * _instances.Length; i++) _callers.Add(ReadAsync(seed: i));
        await RunPhaseAsync(_instances);

        for (int round = 0; round < Tier.Size(usual: 1, full: 3, release: 30); round++)
        {
            RowInstance killed = _instances[round % _instances.Length];
            await FailAsync(killed, Signals.SendKill, () => killed.StartAsync(settings));
            RowInstance frozen = _instances[(round + 1) % _instances.Length];
            await FailAsync(frozen, Signals.Freeze, () => ReadAndThawAsync(frozen));
        }

        await _stopping.CancelAsync();
        await Task.WhenAll(_callers);
        TestContext.Current.TestOutputHelper?.WriteLine($"{_checker.StaleReadCount} reads were stale.");
        _checker.FindViolations().ShouldBeEmpty();
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        foreach (RowInstance instance in _instances)
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"Instance {instance.Name}:\n{instance.Output}");
            await instance.DisposeAsync();
        }

        await Task.WhenAll(_callers).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();
        _table.Dispose();
        File.Delete(_path);
    }

    private static Task PauseAsync(Random random, int maxMilliseconds) =>
        Task.Delay(TimeSpan.FromMilliseconds(random.Next(1, maxMilliseconds)), TimeProvider.System, Token);

    private RowInstance GetWriter(int id) => _instances[id % _instances.Length];

    private async Task FailAsync(RowInstance victim, Action<int> signal, Func<Task> recover)
    {
        string[] owners = (await victim.GetStateAsync()).Owners;
        int[] owned = [.. AllIds.Where(id => owners[id] == victim.Name)];
        owned.ShouldContain(id => GetWriter(id) != victim);

        Action forbidErrors = victim.AllowErrors();
        _checker.RecordFailure(owned, () => signal(victim.ProcessId));
        await Task.Delay(RowChecker.MaxLag, TimeProvider.System, Token);
        await RunPhaseAsync([.. _instances.Where(instance => instance != victim)]);

        await recover();
        await WaitUntilSettledAsync();
        forbidErrors();
        await RunPhaseAsync(_instances);
    }

    // The reads wait in the sockets, and so race with the instance's discovery that it was frozen.
    private async Task ReadAndThawAsync(RowInstance frozen)
    {
        var reads = Task.WhenAll(AllIds.Chunk(RowsPerRead).Select(ids => ReadAsync(frozen, "/rows", ids)));
        await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, Token);
        Signals.Thaw(frozen.ProcessId);
        await reads;
    }

    /// <summary>Waits until the instances have written all their rows, and have served local objects.</summary>
    private async Task RunPhaseAsync(RowInstance[] running)
    {
        long[] hits = await CountHitsAsync();
        (int Id, long Goal)[] goals =
            [.. AllIds.Where(id => running.Contains(GetWriter(id))).Select(id => (id, _table[id] + WritesPerPhase))];
        await UntilAsync(() => Task.FromResult(goals.All(row => _checker.GetAcknowledged(row.Id) >= row.Goal)));
        await UntilAsync(async () => (await CountHitsAsync()).Zip(hits).All(count => count.First > count.Second));

        Task<long[]> CountHitsAsync() =>
            Task.WhenAll(running.Select(async one => (await one.GetStateAsync()).LocalHits));
    }

    private Task WaitUntilSettledAsync() => UntilAsync(async () =>
    {
        InstanceState[] states = await Task.WhenAll(_instances.Select(instance => instance.GetStateAsync()));
        return states.All(state => state.IsSettled && state.Owners.SequenceEqual(states[0].Owners))
            && states[0].Owners.Distinct().Count() == _instances.Length;
    });

    // Throws the exception of a caller that has failed, because the condition may never become true without it.
    private Task UntilAsync(Func<Task<bool>> condition) => Wait.UntilAsync(async () =>
    {
        await Task.WhenAll(_callers.Where(caller => caller.IsFaulted));
        return await condition();
    });

    private async Task WriteAsync(int id)
    {
        var random = new Random(id);
        while (!_stopping.IsCancellationRequested)
        {
            await PauseAsync(random, maxMilliseconds: 400);
            var row = new Row(id, ++_table[id]);
            string set = $"/set/{id}/{row.Number}";
            string[] removals = [$"/remove/{id}", $"/remove/{id}", $"/remove-tag/{id}"];
            string[] paths = Row.IsDeletion(row.Number) ? removals : [set, set, .. removals];
            string path = paths[random.Next(paths.Length)];
            if (await GetWriter(id).TryWriteAsync(path)) _checker.RecordAcknowledged(row);
            else if (path == set) _checker.RecordSetInDoubt(row);
        }
    }

    private async Task ReadAsync(int seed)
    {
        var random = new Random(seed);
        RowInstance instance = _instances[seed % _instances.Length];
        while (!_stopping.IsCancellationRequested)
        {
            await PauseAsync(random, maxMilliseconds: 30);
            await ReadAsync(instance, random.Next(3) == 0 ? "/batch" : "/rows", random.GetItems(AllIds, RowsPerRead));
        }
    }

    private async Task ReadAsync(RowInstance instance, string route, int[] ids)
    {
        Action<Row?[]> check = _checker.BeginRead($"{route} at {instance.Name}", ids);
        if (await instance.TryReadAsync(route, ids) is { } rows) check(rows);
    }
}
