using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

/// <summary>Tests that one key of a batch fails alone, and that its failure cannot be taken for a miss.</summary>
public sealed class BatchFailureTests
{
    private const int BadId = 7;

    private static readonly int[] Ids = [.. Enumerable.Range(0, 500)];

    [Fact]
    public void The_value_of_a_failed_result_throws() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup("texts", (string _, CancellationToken _) =>
            Task.FromException<string>(new IOException("The origin is offline."))),
        async cluster =>
        {
            ITypedGroup<string> texts = cluster.Nodes[0].Get<ITypedGroup<string>>();
            ITypedGroup<string, string> adapted = new Forwarder(texts);

            Check((await texts.GetManyAsync(["a"]))[0], result => result.Value);
            Check((await ((ITypedGroup<string, string>)texts).GetManyAsync(["a"]))[0], result => result.Value);
            Check((await adapted.GetManyAsync(["a"]))[0], result => result.Value);
            Check((await texts.Untyped.GetManyAsync(["a"]))[0], result => result.Entry);

            static void Check<T>(T result, Func<T, object?> read)
                where T : struct, IEquatable<T>
            {
                Should.Throw<CacheException>(() => read(result)).Failure.ShouldBe(CacheFailure.LoadFailed);
                $"{result}".ShouldContain("The origin is offline.");
                new HashSet<T> { result, result, default }.Count.ShouldBe(2);
            }
        });

    [Theory]
    [InlineData("serializer")]
    [InlineData("entry options")]
    [InlineData("lazy sequence")]
    public void One_bad_value_of_a_batch_loader_fails_only_its_key(string fault) => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddBatchGroup(
            "numbers",
            (IReadOnlyList<int> ids, CancellationToken _) =>
                Task.FromResult(ids.ToDictionary(id => id, id => CreateValue(id, fault))),
            entryOptions: (id, _) => (id, fault) is (BadId, "entry options") ? throw new IOException() : default),
        async cluster =>
        {
            var results = await Numbers(cluster).GetManyAsync(Ids);

            results.Where(each => each.Error is not null).Select(each => (each.Key, each.Error!.Failure))
                .ShouldBe([(BadId, CacheFailure.LoadFailed)]);
            results.Where(each => each.Error is null).ShouldAllBe(each => (int)each.Value!.Single() == each.Key);
        });

    [Theory]
    [InlineData("serializer")]
    [InlineData("entry options")]
    [InlineData("lazy sequence")]
    public void One_bad_value_of_a_batch_write_fails_only_its_key(string fault) => VirtualCluster.Run(
        nodes: 2,
        pinyon => pinyon.AddGroup(
            "numbers",
            (int _, CancellationToken _) => Task.FromResult<IEnumerable<double>>([]),
            entryOptions: (id, _) => (id, fault) is (BadId, "entry options") ? throw new IOException() : default),
        async cluster =>
        {
            var results =
                await Numbers(cluster).SetManyAsync(Ids.Select(id => KeyValuePair.Create(id, CreateValue(id, fault))));

            results.Select(each => ($"{each.Key}", each.IsStored)).ShouldBe(Ids.Select(id => ($"{id}", id != BadId)));
            results[BadId].Error!.InnerException.ShouldNotBeNull();
            (await Numbers(cluster).GetIfPresentAsync(BadId)).ShouldBeNull();
            (await Numbers(cluster).GetIfPresentAsync(BadId + 1)).ShouldBe([BadId + 1]);
        });

    private static ITypedGroup<int, IEnumerable<double>> Numbers(VirtualCluster cluster) =>
        cluster.Nodes[0].Get<ITypedGroup<int, IEnumerable<double>>>();

    private static IEnumerable<double> CreateValue(int id, string fault) => (id, fault) switch
    {
        (BadId, "serializer") => new List<double> { double.NaN },
        (BadId, "lazy sequence") => Ids.Select<int, double>(_ => throw new IOException()),
        _ => new List<double> { id },
    };

    /// <summary>An application's own group, which relies on the interface's adapter.</summary>
    private sealed class Forwarder(ITypedGroup<string> inner) : ITypedGroup<string>
    {
        public ICacheGroup Untyped => inner.Untyped;

        public ValueTask<string?> GetAsync(string key, CancellationToken cancellationToken = default) =>
            inner.GetAsync(key, cancellationToken);

        public ValueTask<string?> GetIfPresentAsync(string key, CancellationToken cancellationToken = default) =>
            inner.GetIfPresentAsync(key, cancellationToken);

        public ValueTask<IReadOnlyList<TypedGetResult<string>>> GetManyAsync(
            IReadOnlyList<string> keys, CancellationToken cancellationToken = default) =>
            inner.GetManyAsync(keys, cancellationToken);

        public ValueTask SetAsync(
            string key,
            string value,
            TypedEntryOptions options = default,
            CancellationToken cancellationToken = default) => inner.SetAsync(key, value, options, cancellationToken);

        public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
            IEnumerable<KeyValuePair<string, string>> values,
            TypedEntryOptions options = default,
            CancellationToken cancellationToken = default) => inner.SetManyAsync(values, options, cancellationToken);

        public ValueTask<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
            inner.RemoveAsync(key, cancellationToken);

        public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
            IReadOnlyList<string> keys, CancellationToken cancellationToken = default) =>
            inner.RemoveManyAsync(keys, cancellationToken);

        public ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
            inner.RemoveByTagAsync(tag, cancellationToken);
    }
}
