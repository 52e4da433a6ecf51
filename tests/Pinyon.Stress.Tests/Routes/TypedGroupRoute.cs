namespace Pinyon.Stress.Tests.Routes;

/// <summary>Reads through a typed group and its L1 cache, and writes through it or through its bytes.</summary>
internal sealed class TypedGroupRoute(string name, ITypedGroup<string, byte[]>[] groups, TrackedKey[] keys)
    : Route(name, keys)
{
    public override int NodeCount => groups.Length;

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        ITypedGroup<string, byte[]> group = groups[call.Node];
        if (MaxKeys == 1) return [Own(await call.WaitAsync(group.GetAsync(call.Key.Name, call.Token)))];

        IReadOnlyList<TypedGetResult<string, byte[]>> results =
            await call.WaitAsync(group.GetManyAsync([.. call.Keys.Select(static key => key.Name)], call.Token));
        return [.. results.Select(result => result.Error is { } error ? throw error : Own(result.Value))];

        ReadOnlyMemory<byte>? Own(byte[]? value) => ToValue(value is null ? null : call.Own(value));
    }

    public override async ValueTask SetAsync(Call call)
    {
        ITypedGroup<string, byte[]> group = groups[call.Node];
        if (MaxKeys > 1)
        {
            KeyValuePair<string, byte[]>[] values =
                [.. call.Keys.Select(key => KeyValuePair.Create(key.Name, call.Own(key.CreateValue())))];
            IReadOnlyList<BatchSetResult> results =
                await call.WaitAsync(group.SetManyAsync(values, default, call.Token));
            if (results.FirstOrDefault(static result => result.Error is not null).Error is { } error) throw error;
        }
        else if (call.IsOneIn(2))
        {
            await call.WaitAsync(group.RemoveAsync(call.Key.Name, call.Token));
        }
        else
        {
            var value = new CacheValue(call.CreateValue(call.Key));
            await call.WaitAsync(group.Untyped.SetAsync(call.CreateKey(call.Key), value, call.Token));
        }
    }
}
