using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Caching.Hybrid;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests that a value without an equal copy reaches only its own caller, or fails with an error.</summary>
public sealed class RefusedValueTests
{
    private const string Key = Trio.Key;

    [Theory]
    [InlineData(HybridCacheEntryFlags.None)]
    [InlineData(HybridCacheEntryFlags.DisableLocalCacheWrite)]
    [InlineData(HybridCacheEntryFlags.DisableDistributedCacheWrite)]
    public void Setting_a_value_without_an_equal_copy_removes_the_old_value_and_throws(HybridCacheEntryFlags flags) =>
        Trio.Run(async trio =>
        {
            var options = new HybridCacheEntryOptions { Flags = flags };
            await trio.A.SetAsync(Key, new User(), options);

            var error = await Assert.ThrowsAsync<NotSupportedException>(
                () => trio.A.SetAsync(Key, new User { Hash = "secret" }, options).AsTask());

            error.Message.ShouldContain("User.Hash");
            foreach (var cache in trio.All) (await cache.TryGetAsync<User>(Key)).Found.ShouldBeFalse();
        });

    [Fact]
    public void An_immutable_value_without_an_equal_copy_can_be_set_only_for_this_instance() => Trio.Run(async trio =>
    {
        var session = new Session(true);
        await Assert.ThrowsAsync<NotSupportedException>(() => trio.A.SetAsync(Key, session).AsTask());
        (await trio.A.TryGetAsync<Session>(Key)).Found.ShouldBeFalse();

        await trio.A.SetAsync("flags", session, new() { Flags = HybridCacheEntryFlags.DisableDistributedCacheWrite });
        (await trio.A.TryGetAsync<Session>("flags")).Value.ShouldBeSameAs(session);

        var local = new PinyonEntryOptions { IsLocalOnly = true };
        await trio.A.SetAsync("local", session, local);
        (await trio.A.TryGetAsync<Session>("local", local)).Value.ShouldBeSameAs(session);
    });

    [Fact]
    public void Setting_a_value_throws_the_error_of_its_serializer() => Trio.Run(async trio =>
    {
        var cycle = new Report();
        cycle.Next = cycle;
        await trio.A.SetAsync(Key, new Report());

        await Assert.ThrowsAsync<JsonException>(() => trio.A.SetAsync(Key, cycle).AsTask());

        (await trio.B.TryGetAsync<Report>(Key)).Found.ShouldBeFalse();
    });

    [Theory]
    [InlineData("secret")]
    [InlineData(null)]
    public void A_sequence_that_runs_only_once_reaches_its_caller_whole(string? hash) => Trio.Run(async trio =>
    {
        User[] users = [new(), new() { Hash = hash }];

        (await LoadAsync(trio, Once(users))).ShouldBe(users);

        (await trio.B.TryGetAsync<IEnumerable<User>>(Key)).Found.ShouldBe(hash is null);
    });

    [Fact]
    public void A_typed_group_returns_a_sequence_that_runs_only_once_whole() => Trio.Run(
        async trio =>
        {
            var group = trio.Nodes[0].Get<ITypedGroup<IEnumerable<User>>>();

            (await group.GetAsync(Key))!.ShouldHaveSingleItem().Hash.ShouldBe(Key);
            await Assert.ThrowsAsync<NotSupportedException>(
                () => group.SetAsync(Key, Once(new User { Hash = "secret" })).AsTask());
        },
        more: pinyon => pinyon.AddTypedGroup<IEnumerable<User>, UserLoader>("users"));

    [Fact]
    public void The_error_of_a_sequence_reaches_its_caller() => Trio.Run(async trio =>
        await Assert.ThrowsAsync<DivideByZeroException>(() => LoadAsync(trio, Once(1, 0, 1).Select(i => 1 / i))));

    [Theory]
    [InlineData("in the sequence")]
    [InlineData("before the sequence")]
    [InlineData("of a reference")]
    [InlineData("by a cycle")]
    public void A_nested_sequence_that_serialization_has_exhausted_is_an_error(string loss) => Trio.Run(async trio =>
    {
        Report report = loss switch
        {
            "in the sequence" => new() { Users = Once(new User { Hash = "secret" }) },
            "before the sequence" => new() { Author = new() { Hash = "secret" }, Numbers = Once(1) },
            _ => new() { Numbers = Once(1) },
        };
        if (loss is "by a cycle") report.Next = report;
        if (loss is "of a reference") report.Parent = report;

        var error = await Assert.ThrowsAsync<NotSupportedException>(() => LoadAsync(trio, report));

        error.Message.ShouldContain("ToList");
        (await trio.B.TryGetAsync<Report>(Key)).Found.ShouldBeFalse();
    });

    [Fact]
    public void A_nested_sequence_of_numbers_that_runs_only_once_is_cached() => Trio.Run(async trio =>
    {
        (await LoadAsync(trio, new Report { Numbers = Once(1, 2) })).Numbers.ShouldBe([1, 2]);
        (await trio.B.TryGetAsync<Report>(Key)).Value!.Numbers.ShouldBe([1, 2]);
    });

    [Theory]
    [InlineData("secret")]
    [InlineData(null)]
    public void The_caller_receives_its_own_object_if_a_nested_sequence_can_run_again(string? hash) =>
        Trio.Run(async trio =>
        {
            var report = new Report
            {
                Users = Enumerable.Range(0, 2).Select(_ => new User { Hash = hash }),
                Numbers = Enumerable.Range(0, 2).Where(number => number < 0),
            };
            report.Parent = report;

            (await LoadAsync(trio, report)).ShouldBeSameAs(report);

            (await trio.B.TryGetAsync<Report>(Key)).Found.ShouldBe(hash is null);
        });

    [Fact]
    public void A_waiting_caller_whose_copy_fails_does_not_receive_the_object_of_another_caller() => Trio.Run(
        async trio =>
        {
            List<int>[] lists = await Task.WhenAll(GetAsync(), GetAsync());

            lists[0].ShouldNotBeSameAs(lists[1]);
            lists.ShouldAllBe(list => list.Count == 1);

            async Task<List<int>> GetAsync() => await trio.A.GetOrCreateAsync(Key, async _ =>
            {
                await trio.PassAsync(0.5);
                return new List<int> { 1 };
            });
        },
        more: pinyon => pinyon.AddSerializer(new ReadOnceSerializer()));

    private static async Task<T> LoadAsync<T>(Trio trio, T value) =>
        await trio.A.GetOrCreateAsync(Key, _ => ValueTask.FromResult(value));

    private static IEnumerable<T> Once<T>(params T[] items) => Drain(new Queue<T>(items));

    private static IEnumerable<T> Drain<T>(Queue<T> queue)
    {
        while (queue.TryDequeue(out T? item)) yield return item;
    }

    internal sealed record Session([property: JsonIgnore] bool IsRevoked);

    internal sealed class User
    {
        [JsonIgnore]
        public string? Hash { get; set; }
    }

    internal sealed class Report
    {
        public User? Author { get; set; }

        public IEnumerable<User>? Users { get; set; }

        public IEnumerable<int>? Numbers { get; set; }

        public Report? Next { get; set; }

        [JsonIgnore]
        public Report? Parent { get; set; }
    }

    private sealed class UserLoader : ITypedLoader<IEnumerable<User>>
    {
        public ValueTask<IEnumerable<User>?> LoadAsync(string key, CancellationToken cancellationToken) =>
            new(Once(new User { Hash = key }));
    }

    private sealed class ReadOnceSerializer : IHybridCacheSerializer<List<int>>
    {
        private int _reads;

        public List<int> Deserialize(ReadOnlySequence<byte> source) => ++_reads == 1
            ? JsonSerializer.Deserialize<List<int>>(source.ToArray())!
            : throw new InvalidDataException();

        public void Serialize(List<int> value, IBufferWriter<byte> target) =>
            target.Write(JsonSerializer.SerializeToUtf8Bytes(value));
    }
}
