using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.Configuration;
using Pinyon.Testing;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Loading;

/// <summary>
/// Instances with real threads, whose group has one <see cref="LoaderKind"/>. Their clock moves only when the test
/// advances it, so a busy machine causes no timeout.
/// </summary>
internal sealed class LoaderCluster(LoaderKind kind) : IAsyncDisposable
{
    private const string Group = "loaded";

    private readonly List<VirtualNode> _nodes = [];
    private VirtualNode[] _instances = [];
    private int _running;
    private int _peak;

    public ManualTimeProvider Time { get; } = new();

    public InProcessTransport Network => field ??= new(Time);

    /// <summary>Returns a key's value. It receives the number of the instance that runs the loader.</summary>
    public Func<int, string, Task<string>> Origin { get; set; } = static (_, key) => Task.FromResult(key);

    /// <summary>The number of loader calls that are running on all instances.</summary>
    public int Running => Volatile.Read(ref _running);

    /// <summary>The highest value of <see cref="Running"/> so far.</summary>
    public int Peak => Volatile.Read(ref _peak);

    /// <summary>The number of reads that have arrived at a loader, whether it has started for them or not.</summary>
    public long Misses => _instances.Sum(instance => instance.GetGroup(Group).Statistics.Loads);

    private bool IsOfBytes => kind <= LoaderKind.Blocking;

    public async Task StartAsync(int instances, Action<GroupOptions> configure)
    {
        bool areClients = kind is LoaderKind.Client;
        VirtualNode[] members = [.. Enumerable.Range(0, instances)
            .Select(i => Create($"member{i}", client: null, areClients ? _ => { } : p => AddGroup(p, i, configure)))];
        var list = new MembershipSnapshot(members.Select(static node => node.Member));
        foreach (VirtualNode member in members) member.Members.Set(list);
        foreach (VirtualNode member in members) Network.Listen(member.Member, member.Node.Handler);
        await JoinAsync(members);
        _instances = members;
        if (!areClients) return;

        var servers = new ClientNodeOptions(members.Select(static node => node.Member.Address));
        _instances = [.. Enumerable.Range(0, instances)
            .Select(i => Create($"client{i}", servers, pinyon => AddGroup(pinyon, i, configure)))];
        await JoinAsync(_instances);
    }

    /// <summary>Returns the name of the member that owns a key.</summary>
    public string GetOwner(string key) => _instances[0].GetGroup(Group).GetOwner(key).Name;

    public async Task<string?> GetAsync(int instance, string key)
    {
        VirtualNode node = _instances[instance % _instances.Length];
        if (IsOfBytes) return TextOf(await node.GetGroup(Group).GetAsync(key));
        return kind is LoaderKind.Unshared
            ? (await node.Get<ITypedGroup<string, Unshared>>().GetAsync(key))?.Text
            : await node.Get<ITypedGroup<string, string>>().GetAsync(key);
    }

    public async Task<string?[]> GetManyAsync(int instance, string[] keys)
    {
        VirtualNode node = _instances[instance % _instances.Length];
        if (IsOfBytes)
        {
            return [.. (await node.GetGroup(Group).GetManyAsync([.. keys.Select(static key => new CacheKey(key))]))
                .Select(static each => each.Error?.Message ?? TextOf(each.Entry))];
        }

        return kind is LoaderKind.Unshared
            ? [.. (await node.Get<ITypedGroup<string, Unshared>>().GetManyAsync(keys))
                .Select(static each => each.Error?.Message ?? each.Value?.Text)]
            : [.. (await node.Get<ITypedGroup<string, string>>().GetManyAsync(keys))
                .Select(static each => each.Error?.Message ?? each.Value)];
    }

    /// <summary>Advances the clock in steps, between which the instances' threads can run.</summary>
    public async Task PassAsync(int milliseconds)
    {
        for (int passed = 0; passed < milliseconds; passed += 100)
        {
            Time.Advance(TimeSpan.FromMilliseconds(100));
            await Task.Delay(TimeSpan.FromMilliseconds(1), TimeProvider.System);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (VirtualNode node in _nodes) await node.DisposeAsync();
    }

    private static string? TextOf(CacheEntry? entry) =>
        entry is { } found ? Encoding.UTF8.GetString(found.Bytes.Span) : null;

    private static LoadResult ToResult(string text) => LoadResult.Found(Encoding.UTF8.GetBytes(text));

    private async Task JoinAsync(VirtualNode[] nodes)
    {
        var joined = Task.WhenAll(nodes.Select(static node => node.Node.JoinAsync()));
        await Wait.UntilAsync(() =>
        {
            Time.Advance(TimeSpan.FromMilliseconds(50));
            return joined.IsCompleted
                && nodes.All(static node => node.Node.Statistics.Migration is { SlotsMigrating: 0, SlotsImporting: 0 });
        });
        await joined;
    }

    private VirtualNode Create(string name, ClientNodeOptions? client, Action<PinyonBuilder> configure)
    {
        var node = new VirtualNode(name, Time, Network, client, configure);
        foreach (GroupOptions group in node.Get<IOptionsMonitor<PinyonOptions>>().CurrentValue.Groups)
        {
            group.LoadScheduler = null;
        }

        _nodes.Add(node);
        return node;
    }

    private void AddGroup(PinyonBuilder pinyon, int instance, Action<GroupOptions> configure)
    {
        pinyon.Services.AddSingleton<Func<string, Task<string>>>(LoadAsync);
        _ = kind switch
        {
            LoaderKind.Bytes => pinyon.AddGroup(Group, group =>
                group.Loader = async (key, _, _) => ToResult(await LoadAsync(key.ToString()))),
            LoaderKind.BatchOfBytes => pinyon.AddGroup(Group, group => group.BatchLoader = async (keys, _, _) =>
                [.. (await CallAsync(instance, [.. keys.Select(static key => key.ToString())])).Select(ToResult)]),
            LoaderKind.ClassOfBytes => pinyon.AddGroup<ClassOfBytes>(Group),
            LoaderKind.Blocking => pinyon.AddGroup(Group, group =>
                group.Loader = (key, _, _) => new(ToResult(LoadAsync(key.ToString()).GetAwaiter().GetResult()))),
            LoaderKind.BatchLambda => pinyon.AddBatchGroup(
                Group,
                async (IReadOnlyList<string> keys, CancellationToken _) =>
                    keys.Zip(await CallAsync(instance, keys)).ToDictionary()),
            LoaderKind.TypedClass => pinyon.AddTypedGroup<string, TypedClass>(Group),
            LoaderKind.Unshared => pinyon.AddGroup(
                Group, async (string key, CancellationToken _) => new Unshared().With(await LoadAsync(key))),
            _ => pinyon.AddGroup(Group, (string key, CancellationToken _) => LoadAsync(key)),
        };
        pinyon.AddGroup(Group, configure);

        async Task<string> LoadAsync(string key) => (await CallAsync(instance, [key]))[0];
    }

    private async Task<string[]> CallAsync(int instance, IReadOnlyList<string> keys)
    {
        int running = Interlocked.Increment(ref _running);
        lock (_nodes) _peak = Math.Max(_peak, running);
        try
        {
            return await Task.WhenAll(keys.Select(key => Origin(instance, key)));
        }
        finally
        {
            Interlocked.Decrement(ref _running);
        }
    }

    /// <summary>An object whose text JSON cannot restore, and which no instance can keep.</summary>
    public sealed class Unshared
    {
        public string? Text { get; private set; }

        [JsonIgnore]
        public Action OnChanged { get; } = () => { };

        public Unshared With(string text)
        {
            Text = text;
            return this;
        }
    }

    private sealed class ClassOfBytes(Func<string, Task<string>> load) : IGroupLoader
    {
        public async ValueTask<LoadResult> LoadAsync(
            CacheKey key, LoadContext context, CancellationToken cancellationToken) =>
            ToResult(await load(key.ToString()));
    }

    private sealed class TypedClass(Func<string, Task<string>> load) : ITypedLoader<string>
    {
        public async ValueTask<string?> LoadAsync(string key, CancellationToken cancellationToken) => await load(key);
    }
}
