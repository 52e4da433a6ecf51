using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.Loading;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Reads the keys of a batch call that missed the in-process (L1) cache. Each key is read like a single key, and a
/// <see cref="LoadBatchScheduler"/> combines their requests and their factory calls.
/// </summary>
internal sealed class HybridBatchOperation<T>(
    HybridCacheComponents components,
    HybridCacheReader reader,
    PinyonBatchFactory<T> factory)
{
    private readonly LoadBatchScheduler _scheduler = new(components.Time);
    private readonly FactoryCaller _caller = new(TimeProvider.System.GetTimestamp());
    private readonly List<(string Key, Func<CancellationToken, Task<(bool Found, T? Value)>> Read)> _reads = [];
    private readonly ConcurrentDictionary<string, bool> _unfinishedKeys = new(StringComparer.Ordinal);
    private Task _lastFactoryCall = Task.CompletedTask;

    /// <summary>Adds a key that is read from the cache, and loaded if it is missing.</summary>
    public void Add(HybridCall call) =>
        Add(call.KeyText, (member, token) => ReadAsync(call with { Batch = member }, member, token));

    /// <summary>Adds a key that is passed to the factory but not cached, because it is not a valid cache key.</summary>
    public void AddUncached(string key, PinyonEntryContext context) =>
        Add(key, (member, token) => PauseAfterAsync(member, SubmitToFactoryAsync(member, key, context, token)));

    /// <summary>Reads all keys, and adds those that have a value to <paramref name="values"/>.</summary>
    /// <remarks>
    /// The keys are read on the thread pool, so that other callers that wait for them do not depend on this caller's
    /// synchronization context. In tests with virtual time, they are read on the current context.
    /// </remarks>
    public async ValueTask<IReadOnlyDictionary<string, T>> RunAsync(
        Dictionary<string, T> values, CancellationToken cancellationToken)
    {
        FactoryCaller.OfBatch.Value = _caller;
        (bool Found, T? Value)[] results;
        try
        {
            results = await (components.Time == TimeProvider.System
                ? Task.Run(ReadAllAsync, cancellationToken)
                : ReadAllAsync());
        }
        finally
        {
            await _caller.LeaveAsync();
        }

        _caller.ThrowIfTransactionInterrupted();
        for (int i = 0; i < results.Length; i++)
        {
            if (results[i].Found) values[_reads[i].Key] = results[i].Value!;
        }

        return values;

        Task<(bool Found, T? Value)[]> ReadAllAsync() =>
            Task.WhenAll(_reads.Select(each => each.Read(cancellationToken)));
    }

    private void Add(string key, Func<LoadBatchMember, CancellationToken, Task<(bool Found, T? Value)>> read)
    {
        var member = new LoadBatchMember(_scheduler);
        member.Resume();
        _reads.Add((key, token => read(member, token)));
    }

    private async Task<(bool Found, T? Value)> ReadAsync(
        HybridCall call, LoadBatchMember member, CancellationToken cancellationToken)
    {
        if (call.Options.HasFlag(HybridCacheEntryFlags.DisableUnderlyingData))
        {
            return await PauseAfterAsync(member, reader.TryGetAsync<T>(call, cancellationToken).AsTask());
        }

        _unfinishedKeys[call.KeyText] = true;
        T value = await reader.GetOrCreateAsync<T>(call, LoadAsync, audits: false, cancellationToken);
        _unfinishedKeys.TryRemove(call.KeyText, out _);
        return (!member.IsOmitted, value);

        async ValueTask<T> LoadAsync(PinyonEntryContext context, CancellationToken token)
        {
            (bool found, T? loaded) = await SubmitToFactoryAsync(member, call.KeyText, context, token);
            context.IsOmitted = !found;
            return loaded!;
        }
    }

    private static async Task<(bool Found, T? Value)> PauseAfterAsync(
        LoadBatchMember member, Task<(bool Found, T? Value)> read)
    {
        try
        {
            return await read;
        }
        finally
        {
            member.Pause();
        }
    }

    private Task<(bool Found, T? Value)> SubmitToFactoryAsync(
        LoadBatchMember member, string key, PinyonEntryContext context, CancellationToken cancellationToken) =>
        member.SubmitAsync(LoadBatchStepKind.Factory, CallInTurnAsync, (key, context), cancellationToken);

    // A key can need the factory after the others, if another caller's load of it is discarded. The factory may use its
    // caller's database context, which allows one query at a time.
    private async ValueTask<(bool Found, T? Value)[]> CallInTurnAsync(
        (string Key, PinyonEntryContext Context)[] loads, CancellationToken cancellationToken)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        try
        {
            await Interlocked.Exchange(ref _lastFactoryCall, ended.Task);
            return await CallFactoryAsync(loads, cancellationToken);
        }
        finally
        {
            ended.SetResult();
        }
    }

    private async ValueTask<(bool Found, T? Value)[]> CallFactoryAsync(
        (string Key, PinyonEntryContext Context)[] loads, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        // The keys are distinct, because a caller starts at most one load of its key.
        Dictionary<string, PinyonEntryContext> contexts = loads.ToDictionary(StringComparer.Ordinal);
        EntryDependencies? dependencies = components.CreateDependencies();
        using var running = FactoryScope.Enter(components, contexts.Keys, dependencies, _caller);
        running.MayBlock = _unfinishedKeys.ContainsKey;
        try
        {
            IReadOnlyDictionary<string, T> loaded = await factory([.. contexts.Keys], contexts, cancellationToken)
                ?? throw new InvalidOperationException("The batch factory returned null instead of a dictionary.");
            foreach ((string key, PinyonEntryContext context) in loads)
            {
                components.Inspect(loaded.GetValueOrDefault(key), context, dependencies);
            }

            return Array.ConvertAll(loads, load => (loaded.TryGetValue(load.Key, out T? value), value));
        }
        finally
        {
            // Any value of the batch may depend on anything that the factory has read.
            Dependency shared = dependencies?.Combine() ?? Dependency.None;
            foreach (PinyonEntryContext context in contexts.Values) context.Dependencies?.Add(shared);
        }
    }
}
