namespace Pinyon.Stress.Tests.Routes;

/// <summary>Calls the methods of a <see cref="CacheGroup"/> for one key, or for a batch.</summary>
internal sealed class GroupRoute(string name, CacheGroup[] groups, TrackedKey[] keys) : Route(name, keys)
{
    /// <summary>The keys of each node, if its callers do not use all keys.</summary>
    public TrackedKey[][]? KeysByNode { get; init; }

    /// <summary>Whether the group has a loader, so that a writer can remove a key instead of storing it.</summary>
    public bool Loads { get; init; }

    /// <summary>Whether half of the writes mark their keys as hot, so that near caches copy them at once.</summary>
    public bool MarksHot { get; init; }

    /// <summary>Whether a caller that computes also writes the key's previous value first, without waiting.</summary>
    public bool SetsTwice { get; init; }

    public override bool IsWarm => !MarksHot || groups.Any(static group => group.Statistics.NearCache.Hits > 0);

    public override int NodeCount => groups.Length;

    public override TrackedKey[] GetKeys(int node) => KeysByNode?[node] ?? base.GetKeys(node);

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        CacheGroup group = groups[call.Node];
        if (MaxKeys > 1)
        {
            CacheKey[] batch = [.. call.Keys.Select(call.CreateKey)];
            IReadOnlyList<BatchGetResult> results = await call.WaitAsync(group.GetManyAsync(batch, call.Token));
            return [.. results.Select(static result => result.Error is { } error ? throw error : result.Entry?.Bytes)];
        }

        CacheKey key = call.CreateKey(call.Key);
        if (call.IsOneIn(2)) return [(await call.WaitAsync(group.GetAsync(key, call.Token)))?.Bytes];
        if (call.IsOneIn(2)) return [await ReadStreamAsync(group, key, call)];

        LimitedWriter writer = call.CreateWriter();
        bool isFound = await call.WaitAsync(group.CopyToAsync(key, writer, call.Token));
        return [isFound ? writer.Written : ToValue(null)];
    }

    public override async ValueTask SetAsync(Call call)
    {
        CacheGroup group = groups[call.Node];
        if (MaxKeys > 1)
        {
            BatchWrite[] writes = [.. call.Keys.Select(key => new BatchWrite(call.CreateKey(key), CreateValue(key)))];
            IReadOnlyList<BatchSetResult> results = await call.WaitAsync(group.SetManyAsync(writes, call.Token));
            if (results.FirstOrDefault(static result => result.Error is not null).Error is { } error) throw error;
        }
        else if (Loads && !call.IsOneIn(4))
        {
            await call.WaitAsync(group.RemoveAsync(call.CreateKey(call.Key), call.Token));
        }
        else if (SetsTwice && call.Computes)
        {
            await SetTwiceAsync(group, call);
        }
        else
        {
            await call.WaitAsync(group.SetAsync(call.CreateKey(call.Key), CreateValue(call.Key), call.Token));
        }

        CacheValue CreateValue(TrackedKey key) => new(call.CreateValue(key)) { IsHot = MarksHot && call.IsOneIn(2) };
    }

    // The second write must not overtake the first, although the I/O thread may be sending that one's frame just then.
    private static async ValueTask SetTwiceAsync(CacheGroup group, Call call)
    {
        TrackedKey key = call.Key;
        ValueTask first = group.SetAsync(key.Key, new CacheValue(key.CreateValue(key.Acknowledged)));
        call.ComputeForOneTimeSlice();
        await group.SetAsync(key.Key, new CacheValue(key.CreateValue()));
        await first;
    }

    private static async ValueTask<ReadOnlyMemory<byte>?> ReadStreamAsync(CacheGroup group, CacheKey key, Call call)
    {
        await using CacheEntryStream? stream = await call.WaitAsync(group.OpenReadAsync(key, 0, call.Token));
        if (stream is null) return null;
        byte[] value = call.Own(new byte[stream.Length]);
        await stream.ReadExactlyAsync(value, call.Token);
        return value;
    }
}
