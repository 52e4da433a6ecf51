using System.Buffers;
using System.Text;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>
/// Tests serialization: a value that cannot be serialized is still returned, and a payload that cannot be deserialized
/// is a miss.
/// </summary>
public sealed partial class PayloadSerializerTests
{
    private const string Key = Trio.Key;

    /// <summary>dotnet/extensions#5688.</summary>
    [Fact]
    public void TryGetAsync_distinguishes_a_cached_null_from_a_miss() => Trio.Run(async trio =>
    {
        (await trio.B.TryGetAsync<string>(Key)).ShouldBe((false, null));

        await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult<string?>(null));

        (await trio.B.TryGetAsync<string>(Key)).ShouldBe((true, null));
    });

    [Fact]
    public void Each_caller_gets_its_own_copy_of_a_mutable_value() => Trio.Run(async trio =>
    {
        await ShouldBeIsolatedAsync(trio, () => new Tree(), tree => tree.Age++);
        await ShouldBeIsolatedAsync(trio, () => new Grove(), grove => grove.Oldest.Age++);
        await ShouldBeIsolatedAsync(trio, () => new byte[1], bytes => bytes[0]++);
        await ShouldBeIsolatedAsync(trio, () => (1, new List<int> { 0 }), pair => pair.Item2[0]++);
    });

    [Fact]
    public void Two_application_versions_read_only_their_own_values_but_share_removals() => Trio.Run(async trio =>
    {
        VirtualNode added = await trio.Cluster.AddAsync(pinyon =>
            pinyon.AddHybridCache(options => options.DefaultEntryOptions = new() { SchemaVersion = 2 }));
        PinyonHybridCache next = added.Get<PinyonHybridCache>();

        for (int round = 0; round < 3; round++)
        {
            (await next.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Grove { Oldest = { Age = 2 } })))
                .Oldest.Age.ShouldBe(2);
            (await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Tree { Age = 1 }))).Age.ShouldBe(1);
        }

        trio.Count(HybridCacheEventKind.DeserializationFailed).ShouldBe(3);
        await next.RemoveAsync(Key);
        (await trio.A.TryGetAsync<Tree>(Key)).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_payload_truncated_or_corrupted_at_any_byte_never_fails_a_read() => Trio.Run(async trio =>
    {
        CacheGroup group = trio.Nodes[0].GetGroup("hybrid");
        await trio.A.SetAsync(Key, new Tree(), new PinyonEntryOptions { IsFailSafeEnabled = true }, ["tree"]);
        byte[] whole = (await group.GetAsync(Key))!.Value.Bytes.ToArray();

        for (int i = 0; i < whole.Length; i++)
        {
            await group.SetAsync(Key, new CacheValue(whole.AsMemory(0, i)));
            (await trio.B.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Tree { Age = 1 }))).Age.ShouldBe(1);
            await group.SetAsync(Key, new CacheValue((byte[])[.. whole[..i], 0xFF, .. whole[(i + 1)..]]));
            (await trio.B.GetOrCreateAsync(Key, _ => ValueTask.FromResult(new Tree()))).ShouldNotBeNull();
        }
    });

    [Theory]
    [InlineData("fails to write", HybridCacheEventKind.SerializationFailed)]
    [InlineData("is longer than the limit", HybridCacheEventKind.TooLarge)]
    public void An_uncacheable_value_reaches_all_callers_and_removes_the_old_value(
        string value, HybridCacheEventKind kind) =>
        Trio.Run(
            async trio =>
            {
                await trio.WarmAsync("old");

                Task set = trio.B.SetAsync(Key, value).AsTask();
                await (kind is HybridCacheEventKind.TooLarge ? set : Assert.ThrowsAsync<FormatException>(() => set));
                string[] got = await Task.WhenAll(trio.GetAsync(trio.A, value, 1), trio.GetAsync(trio.A, null));

                got.ShouldBe([value, value]);
                await trio.ShouldAllHaveAsync(null);
                trio.Count(kind).ShouldBe(2);
            },
            options => options.MaxPayloadBytes = 20,
            pinyon => pinyon.AddSerializer(new FailingSerializer()));

    [Fact]
    public void A_deserialization_failure_causes_a_reload() => Trio.Run(
        async trio =>
        {
            await trio.A.SetAsync(Key, "fails to read");

            (await trio.GetAsync(trio.B, "new")).ShouldBe("new");

            await trio.ShouldAllHaveAsync("new");
        },
        more: pinyon => pinyon.AddSerializer(new FailingSerializer()));

    [Fact]
    public void A_typed_group_with_a_generated_context_loads_and_stores_plain_JSON() => Trio.Run(
        async trio =>
        {
            ITypedGroup<Tree>[] trees = [.. trio.Nodes.Select(node => node.Get<ITypedGroup<Tree>>())];

            (await trees[1].GetIfPresentAsync("7")).ShouldBeNull();
            (await trees[1].GetAsync("7"))!.Age.ShouldBe(7);
            (await trees[1].GetAsync("none")).ShouldBeNull();
            await trees[2].SetAsync("7", new Tree { Age = 8 });

            Encoding.UTF8.GetString((await trees[0].Untyped.GetAsync("7"))!.Value.Bytes.Span).ShouldBe("{\"age\":8}");
            (await trees[0].RemoveAsync("7")).ShouldBeTrue();
        },
        more: pinyon => pinyon.AddTypedGroup<Tree, TreeLoader>("trees").AddJsonContext(TreeJson.Default));

    private static async Task ShouldBeIsolatedAsync<T>(Trio trio, Func<T> make, Func<T, int> change)
    {
        for (int round = 0; round < 4; round++)
        {
            int[] seen = await Task.WhenAll(trio.All.Concat(trio.All).Select(async cache =>
                change(await cache.GetOrCreateAsync($"{typeof(T)}", _ => ValueTask.FromResult(make())))));
            seen.ShouldAllBe(number => number == 0);
        }

        (await trio.B.TryGetAsync<T>($"{typeof(T)}")).Found.ShouldBeTrue();
    }

    internal sealed class Tree
    {
        public int Age { get; set; }
    }

    internal sealed class Grove
    {
        public Tree Oldest { get; init; } = new();
    }

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    [JsonSerializable(typeof(Tree))]
    internal sealed partial class TreeJson : JsonSerializerContext;

    private sealed class TreeLoader : ITypedLoader<Tree>
    {
        public ValueTask<Tree?> LoadAsync(string key, CancellationToken cancellationToken) =>
            new(int.TryParse(key, out int age) ? new Tree { Age = age } : null);
    }

    private sealed class FailingSerializer : IHybridCacheSerializer<string>
    {
        private string? _lastWritten;

        // The instance that wrote a value can read it, so that the value reaches the cluster.
        public string Deserialize(ReadOnlySequence<byte> source)
        {
            string text = Encoding.UTF8.GetString(source);
            return text is "fails to read" && text != _lastWritten ? throw new FormatException() : text;
        }

        public void Serialize(string value, IBufferWriter<byte> target)
        {
            _lastWritten = value;
            Encoding.UTF8.GetBytes(value is "fails to write" ? throw new FormatException() : value, target);
        }
    }
}
