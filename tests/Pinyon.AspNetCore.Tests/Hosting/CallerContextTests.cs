using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.IO.Pipelines;
using System.Net;
using System.Reflection;
using System.Text;
using Microsoft.AspNetCore.Components;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.FusionCache;
using Pinyon.TestKit.Processes;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Backplane;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>
/// Tests callers that block Blazor's dispatcher or an exclusive scheduler. A continuation that is posted there never
/// runs.
/// </summary>
public sealed class CallerContextTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    private readonly HashSet<Type> _calledTypes = [];
    private CacheGroup _group = null!;
    private object? _lastResult;
    private int _callCount;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("dispatcher")]
    [InlineData("scheduler")]
    public Task GetOrCreateAsync_completes_on_a_blocked_synchronization_context(string context) =>
        RunOnAsync(context, () =>
        {
            using var app = new Application(pinyon => pinyon.AddHybridCache());
            var cache = app.Services.GetRequiredService<HybridCache>();

            Block(cache.GetOrCreateAsync("pine", _ => YieldAsync("nut"), cancellationToken: Token).AsTask())
                .ShouldBe("nut");
        });

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData("dispatcher")]
    [InlineData("scheduler")]
    public Task Every_async_method_completes_on_a_blocked_synchronization_context(string context) =>
        RunOnAsync(context, () =>
        {
            // The caller is a client, so each of its requests has to wait for the network.
            Member[] members = [new("owner", $"127.0.0.1:{Ports.Next()}")];
            PinyonHost owner = Start("owner", members);
            PinyonHost caller = Start("caller", members);
            IServiceProvider services = caller.Services;
            _group = caller.Node.GetGroup("texts");

            CallAll(_group);
            CallAll(services.GetRequiredService<ITypedGroup<string>>());
            CallAll(services.GetRequiredService<ITypedGroup<string, string>>());
            CallAll(services.GetRequiredService<PinyonHybridCache>());
            CallAll(services.GetRequiredService<IDistributedCache>());
            CallAll(services.GetRequiredService<IBufferDistributedCache>());
            CallAll(services.GetRequiredService<IOutputCacheStore>());
            CallAll((IOutputCacheBufferStore)services.GetRequiredService<IOutputCacheStore>());
            CallAll<IHealthCheck>(services.GetRequiredService<NodeHealthCheck>());
            CallAll<IFusionCacheDistributedLocker>(new ClusterLocker(_group, "lock", Timeout, TimeProvider.System));
            using var backplane =
                new ClusterBackplane(caller.Node.Api.Channels, "fusion", "*", Timeout, TimeProvider.System);
            CallAll<IFusionCacheBackplane>(backplane);
            CallAll(new StaticMembership(members));
            WatchChange(members);
            ReadLargeValue();
            CallAll(caller.Node);
            CallAll(services.GetServices<IHostedService>().OfType<IHostedLifecycleService>().Single());
            CallAll(caller);
            CallAll(owner);

            Type[] packages = [typeof(PinyonNode), typeof(PinyonHost), typeof(ClusterLocker)];
            packages.SelectMany(type => type.Assembly.ExportedTypes)
                .Where(type => !type.IsInterface && !type.IsSubclassOf(typeof(Delegate)))
                .Where(type => type.GetMethods().Any(IsAsynchronous))
                .Except(_calledTypes)
                .ShouldBeEmpty("this test must call every public type that has asynchronous methods");
        });

    private static Task RunOnAsync(string context, Action test)
    {
        TaskScheduler exclusive = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
        Task run = context is "dispatcher"
            ? Task.Run(() => Dispatcher.CreateDefault().InvokeAsync(test), Token)
            : Task.Factory.StartNew(test, Token, TaskCreationOptions.None, exclusive);
        return run.WaitAsync(2 * Timeout, Token);
    }

    private static PinyonHost Start(string name, Member[] members)
    {
        return (PinyonHost)Block(PinyonHost.StartAsync(Configure, Token))!;

        void Configure(PinyonBuilder pinyon) => pinyon
            .Configure(options => options.Name = name)
            .Configure(options => options.RequestTimeout = Timeout)
            .Configure(options => options.PeerEndpoint = IPEndPoint.Parse($"{members[0].Address}"))
            .Configure(options => options.Servers = name is "caller" ? $"{members[0].Address}" : null)
            .AddTypedGroup<string>("texts").AddHybridCache().AddDistributedCache().AddOutputCache().AddHealthCheck();
    }

    private static bool IsAsynchronous(MethodInfo method) => method.ReturnType.GetMethod("GetAwaiter") is not null
        || method.ReturnType.GetMethod("GetAsyncEnumerator") is not null;

    private static object? Block(object pending, string? description = null)
    {
        IsPooled(pending).ShouldBeFalse($"{description ?? "The call"} returns a pooled ValueTask");
        Task task = pending switch
        {
            Task plain => plain,
            IAsyncEnumerable<CacheKey> keys => EnumerateAsync(keys),
            IAsyncEnumerable<MembershipSnapshot> snapshots => EnumerateAsync(snapshots),
            _ => (Task)pending.GetType().GetMethod("AsTask")!.Invoke(pending, null)!,
        };
        task.Wait(Timeout, Token).ShouldBeTrue($"{description ?? "The call"} waits for its caller's context");
        return task.GetType().GetProperty("Result")?.GetValue(task);
    }

    // An application may block on a ValueTask or await it twice. That is safe only if it wraps a result or a Task.
    private static bool IsPooled(object pending)
    {
        Type type = pending.GetType();
        if (!type.IsValueType) return false; // a Task or an asynchronous sequence
        FieldInfo source = type.GetField("_obj", BindingFlags.Instance | BindingFlags.NonPublic).ShouldNotBeNull();
        return source.GetValue(pending) is not (null or Task);
    }

    private static async Task EnumerateAsync<T>(IAsyncEnumerable<T> items)
    {
        await foreach (T item in items.ConfigureAwait(false)) Assert.NotNull(item);
    }

    private static async ValueTask<T> YieldAsync<T>(T value)
    {
        await Task.Yield();
        return value;
    }

    // Reflection cannot pass spans. HybridCache's overloads for them share their slow path with those for strings.
    private void CallAll<T>(T target)
    {
        _calledTypes.Add(typeof(T).IsGenericType ? typeof(T).GetGenericTypeDefinition() : typeof(T));
        SynchronizationContext? context = SynchronizationContext.Current;
        foreach (MethodInfo declared in typeof(T).GetMethods().Where(IsAsynchronous).OrderBy(m => m.MetadataToken))
        {
            bool takesSpan = declared.GetParameters().Any(p => p.ParameterType.IsByRef || p.ParameterType.IsByRefLike);
            if (declared.IsStatic || takesSpan) continue;
            MethodInfo method = declared.IsGenericMethod
                ? declared.MakeGenericMethod([.. declared.GetGenericArguments().Select(_ => typeof(string))])
                : declared;
            string key = $"key{_callCount++}";
            object?[] arguments = [.. method.GetParameters().Select(parameter => CreateArgument(parameter, key))];

            _lastResult = Block(method.Invoke(target, arguments)!, $"{typeof(T).Name}: {method}");

            SynchronizationContext.Current.ShouldBeSameAs(context);
        }
    }

    private object? CreateArgument(ParameterInfo parameter, string key)
    {
        if (parameter.HasDefaultValue) return parameter.DefaultValue;
        if (parameter.Name is "member") return "owner";
        if (parameter.Name is "lockObj") return _lastResult;
        if (parameter.ParameterType == typeof(LoadLeaseToken))
        {
            return ((GetOrLeaseResult)Block(_group.GetOrLeaseAsync(key, Timeout, Token).AsTask())!).Lease;
        }

        byte[] bytes = Encoding.UTF8.GetBytes(key);
        var value = new CacheValue(bytes);
        object[] candidates =
        [
            key, new CacheKey(key), bytes, value, new ReadOnlySequence<byte>(bytes), 100, 100L, 1UL, Timeout,
            new[] { key }, new CacheKey[] { key }, new BatchWrite[] { new(key, value) },
            new KeyValuePair<string, string>[] { new(key, key) }, new Pipe().Writer,
            new ExpirationChange { TimeToLive = Timeout }, new DistributedCacheEntryOptions(),
            new HealthCheckContext { Registration = new(key, _ => null!, null, null) }, new FusionCacheEntryOptions(),
            new BackplaneSubscriptionOptions(key, key, key, null, null, null, null),
            BackplaneMessage.CreateForEntryRemove(key, key, 1),
            (CancellationToken _) => YieldAsync(key),
            (object _, CancellationToken _) => YieldAsync(key),
            (object _, object _, CancellationToken _) => YieldAsync(key),
            (object _, CancellationToken _) =>
                YieldAsync<IReadOnlyDictionary<string, string>>(new Dictionary<string, string> { [key] = key }),
            new PinyonBatchFactory<string>((_, _, _) =>
                YieldAsync<IReadOnlyDictionary<string, string>>(new Dictionary<string, string> { [key] = key })),
        ];
        return Array.Find(candidates, parameter.ParameterType.IsInstanceOfType);
    }

    private void WatchChange(Member[] members)
    {
        _calledTypes.Add(typeof(MutableMembership));
        var membership = new MutableMembership(members);
        IAsyncEnumerator<MembershipSnapshot> changes = membership.WatchAsync(Token).GetAsyncEnumerator(Token);
        Block(changes.MoveNextAsync().AsTask());
        Task next = changes.MoveNextAsync().AsTask();
        membership.Set(members[..1]);
        Block(next);
    }

    [SuppressMessage("Reliability", "CA2012", Justification = "Block inspects each ValueTask, and awaits it once.")]
    private void ReadLargeValue()
    {
        _calledTypes.Add(typeof(CacheEntryStream));
        byte[] buffer = new byte[4 << 20];
        Block(_group.SetAsync("large", new CacheValue(buffer), Token));
        using var stream = (Stream)Block(_group.OpenReadAsync("large", 0, Token))!;
        while (stream.Position < stream.Length) Block(stream.ReadAsync(buffer, Token));
    }
}
