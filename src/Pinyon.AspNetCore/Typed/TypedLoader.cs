using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Runs the application's loader of a typed group, each time in a new service scope.</summary>
/// <param name="services">The application's services.</param>
/// <param name="keyFormat">Parses the requested keys.</param>
/// <param name="load">The application's loader.</param>
internal sealed class TypedLoader<TKey, TValue>(
    IServiceProvider services, KeyFormat<TKey> keyFormat, ObjectLoader<TKey, TValue> load)
    where TKey : notnull
{
    /// <summary>Returns the lifetime and the tags of an object, or is null if the group has no such function.</summary>
    public Func<TKey, TValue, TypedEntryOptions>? EntryOptions { get; init; }

    /// <summary>Returns the budget of L1, which limits the snapshot of an object.</summary>
    public required Func<L1Budget> GetBudget { private get; init; }

    // Resolved on first use, because it needs the node's options, of which this loader is a part.
    private ValueCodec<TValue> Codec => field ??= services.GetRequiredService<ValueCodecProvider>().GetCodec<TValue>();

    /// <summary>The group's <see cref="CacheLoader"/>.</summary>
    public async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken token) =>
        (await LoadManyAsync([key], context, token))[0];

    /// <summary>The group's <see cref="BatchCacheLoader"/>.</summary>
    public async ValueTask<IReadOnlyList<LoadResult>> LoadManyAsync(
        IReadOnlyList<CacheKey> keys, LoadContext context, CancellationToken cancellationToken)
    {
        LoadResult[] results = [.. keys.Select(static _ => LoadResult.NotFound)];
        List<(int Index, TKey Key)> waiting = [];
        for (int i = 0; i < keys.Count; i++)
        {
            if (keyFormat.TryParse(keys[i].ToString(), out TKey? key)) waiting.Add((i, key));
        }

        // A dictionary of results cannot tell equal keys apart, such as two offsets of one instant.
        while (waiting.Count > 0)
        {
            (int Index, TKey Key)[] call = [.. waiting.DistinctBy(static each => each.Key)];
            waiting = call.Length == waiting.Count ? [] : [.. waiting.Except(call)];
            try
            {
                LoadResult[] loaded = await RunAsync([.. call.Select(static each => each.Key)], cancellationToken);
                for (int i = 0; i < call.Length; i++) results[call[i].Index] = loaded[i];
            }
            catch (Exception error)
            {
                foreach ((int index, _) in call) results[index] = ToFailure(error);
            }
        }

        return results;
    }

    // A chain of nested loads would repeat the type of the cache's own exception until the cause is cut off.
    private static LoadResult ToFailure(Exception error)
    {
        string prefix = error is CacheException ? "" : $"{error.GetType()}: ";
        return LoadResult.Failed(prefix + ExceptionText.GetMessage(error)) with { Error = error };
    }

    // Serializes the objects before their scope ends, because a lazy sequence or a getter may need its services.
    private async ValueTask<LoadResult[]> RunAsync(TKey[] keys, CancellationToken cancellationToken)
    {
        await using AsyncServiceScope scope = services.CreateAsyncScope();
        Func<TKey, LoadedObject<TValue>> find = await load(keys, scope.ServiceProvider, cancellationToken);
        return Array.ConvertAll(keys, key =>
        {
            try
            {
                return Serialize(find(key));
            }
            catch (Exception error)
            {
                return ToFailure(error); // The other keys of a batch keep their objects.
            }
        });
    }

    private LoadResult Serialize(LoadedObject<TValue> loaded) =>
        (loaded.Value is { } value ? Serialize(Codec.Materialize(value)) : LoadResult.NotFound) with
        {
            IsCacheable = loaded.IsCacheable,
            TimeToLive = loaded.IsCacheable ? loaded.Options.TimeToLive : null,
            Tags = loaded.Options.Tags ?? [],
        };

    private LoadResult Serialize(TValue value)
    {
        ReadOnlyMemory<byte> bytes = ToBytes(value, out CheckedCopy<TValue>? unwritten);
        if (FactoryScope.Dependencies is { Cache: TrackedLoader } reads)
        {
            reads.Add(services.GetService<IValueInspector>()?.Inspect(value, reads) ?? Dependency.None);
        }

        CheckedCopy<TValue> copy = unwritten ?? Codec.Copy(value, bytes);
        if (copy.Loss is not { } loss)
        {
            return LoadResult.Found(bytes) with { Flags = Codec.TypeId, ContentType = Codec.Shape.LoadedMediaType };
        }

        // The objects of one call can have common parts, so no caller may have one before all snapshots are taken.
        var original = new UnsharedObject<TValue>(value, loss, copy.IsOriginalConsumed);
        if (!original.IsConsumed && GetBudget().MaxEntrySize is > 0 and var maxBytes)
        {
            original = L1Value<TValue>.TryHoldLocal(value, maxBytes, out L1Value<TValue> held, out string? obstacle)
                ? original with { Snapshot = held }
                : original with { Loss = $"{obstacle} {loss}" };
        }

        return LoadResult.Found(bytes) with
        {
            Flags = TypeIdentifier.Unreadable,
            ContentType = original.Snapshot is null ? Codec.Shape.LoadedMediaType : UnsharedObject.CreateLoadId(),
            Original = original,
        };
    }

    // Returns a placeholder and the loss for a value that JSON cannot write, such as one with a cycle.
    private ReadOnlyMemory<byte> ToBytes(TValue value, out CheckedCopy<TValue>? unwritten)
    {
        unwritten = null;
        try
        {
            return Codec.ToBytes(value);
        }
        catch (JsonException error)
        {
            // The path of a cycle is very long.
            string reason = error.Message.Split(" Path: ")[0];
            unwritten = Codec.FindExhaustion(value) ?? new CheckedCopy<TValue>(default!)
            {
                Loss = $"JSON cannot write the loaded {typeof(TValue)}. If it has a cycle, put [JsonIgnore] on the "
                    + $"reference to the parent, or select a record without that reference. {reason}",
            };
            return UnsharedObject.Placeholder;
        }
    }
}

/// <summary>Loads the objects of keys. It receives several keys only if the application loads batches.</summary>
/// <returns>A function that returns the object of one of those keys. If it throws, only that key fails.</returns>
internal delegate ValueTask<Func<TKey, LoadedObject<TValue>>> ObjectLoader<TKey, TValue>(
    TKey[] keys, IServiceProvider scope, CancellationToken cancellationToken);

/// <summary>What a typed loader has returned for one key.</summary>
/// <param name="Value">The object, or null if the origin has none.</param>
/// <param name="Options">The lifetime and the tags that follow from the object.</param>
internal readonly record struct LoadedObject<TValue>(TValue? Value, TypedEntryOptions Options)
{
    public bool IsCacheable => Options.TimeToLive is null or { Ticks: > 0 }
        || Options.TimeToLive == Timeout.InfiniteTimeSpan;
}
