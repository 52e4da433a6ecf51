using System.Buffers;
using System.Text;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>A loader result that cannot be stored fails only its own callers, and no caller hangs.</summary>
public sealed class InvalidLoadResultTests
{
    private static readonly CacheKey[] Keys = ["one", "two", "three"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_value_in_disposed_memory_fails_only_its_key_and_can_be_reloaded()
    {
        bool isGone = true;
        await using var cluster = new TestCluster
        {
            Groups =
            [
                new GroupOptions
                {
                    Name = PinyonNodeOptions.DefaultGroup,
                    BatchLoader = (keys, _, _) => ValueTask.FromResult<IReadOnlyList<LoadResult>>(
                    [
                        .. keys.Select(key => isGone && key == Keys[0]
                            ? LoadResult.Found(new GoneMemory().Memory)
                            : ScriptedLoader.Text($"of {key}")),
                    ]),
                },
            ],
        };
        CacheGroup group = cluster.Start("a", [TestCluster.MemberNamed("a")]).GetGroup(PinyonNodeOptions.DefaultGroup);

        IReadOnlyList<BatchGetResult> found = await group.GetManyAsync(Keys, Cancellation).AsTask()
            .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

        (found[0].Error!.Failure, found[0].Error!.Message).ShouldBe((CacheFailure.LoadFailed, "The memory is gone."));
        found.Skip(1).Select(result => Encoding.ASCII.GetString(result.Entry!.Value.Bytes.Span))
            .ShouldBe(["of two", "of three"]);
        (group.Statistics.LocalLoadErrors, group.Statistics.LocalLoads).ShouldBe((1, 2));
        isGone = false;
        ScriptedLoader.TextOf(await group.GetAsync(Keys[0], Cancellation)).ShouldBe("of one");
    }

    [Fact]
    public async Task A_load_succeeds_even_if_its_tag_list_changes_after_being_read()
    {
        List<string> tags = ["tree"];
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = PinyonNodeOptions.DefaultGroup,
            Loader = (_, _, _) => ValueTask.FromResult(
                ScriptedLoader.Text("nut") with { Tags = new ChangingList(tags, onceRead: () => tags.Add("\uD800")) }),
        });
        CacheGroup group = cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup);

        CacheEntry? loaded = await group.GetAsync("pine", Cancellation).AsTask()
            .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

        ScriptedLoader.TextOf(loaded).ShouldBe("nut");
    }

    [Fact]
    public async Task A_load_fails_when_the_scheduler_rejects_its_task()
    {
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = PinyonNodeOptions.DefaultGroup,
            Loader = (_, _, _) => ValueTask.FromResult(ScriptedLoader.Text("nut")),
            LoadScheduler = new ClosedScheduler(),
        });

        CacheException error = await Should.ThrowAsync<CacheException>(
            cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup).GetAsync("pine", Cancellation).AsTask()
                .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation));

        error.Failure.ShouldBe(CacheFailure.LoadFailed);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_exception_without_a_message_fails_the_load_with_its_type_name(bool throws)
    {
        await using var cluster = TestCluster.With(new GroupOptions
        {
            Name = PinyonNodeOptions.DefaultGroup,
            Loader = (_, _, _) => throw new SilentException(throws),
        });

        CacheException error = await Should.ThrowAsync<CacheException>(
            cluster["a"].GetGroup(PinyonNodeOptions.DefaultGroup).GetAsync("pine", Cancellation).AsTask()
                .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation));

        (error.Failure, error.Message).ShouldBe((CacheFailure.LoadFailed, nameof(SilentException)));
    }

    [Fact]
    public void A_failed_load_result_requires_a_message() =>
        Should.Throw<ArgumentNullException>(() => LoadResult.Failed(null!));

    [Theory]
    [InlineData(2)]
    [InlineData(4)]
    public async Task A_result_list_with_a_wrong_count_fails_all_keys(int length)
    {
        await using var cluster = new TestCluster
        {
            Groups =
            [
                new GroupOptions
                {
                    Name = PinyonNodeOptions.DefaultGroup,
                    BatchLoader = (keys, _, _) => ValueTask.FromResult<IReadOnlyList<LoadResult>>(
                        new MiscountedList(keys.Count, length)),
                },
            ],
        };
        CacheGroup group = cluster.Start("a", [TestCluster.MemberNamed("a")]).GetGroup(PinyonNodeOptions.DefaultGroup);

        IReadOnlyList<BatchGetResult> found = await group.GetManyAsync(Keys, Cancellation).AsTask()
            .WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

        found.Select(result => result.Error?.Failure).ShouldAllBe(failure => failure == CacheFailure.LoadFailed);
    }

    private sealed class SilentException(bool throws) : Exception
    {
        public override string Message => throws ? throw new InvalidOperationException("It says nothing.") : null!;
    }

    /// <summary>A list whose count differs from the number of results that it enumerates.</summary>
    private sealed class MiscountedList(int count, int length) : IReadOnlyList<LoadResult>
    {
        public int Count => count;

        public LoadResult this[int index] => LoadResult.NotFound;

        public IEnumerator<LoadResult> GetEnumerator() =>
            Enumerable.Repeat(LoadResult.NotFound, length).GetEnumerator();

        System.Collections.IEnumerator System.Collections.IEnumerable.GetEnumerator() => GetEnumerator();
    }

    private sealed class GoneMemory : MemoryManager<byte>
    {
        public override Memory<byte> Memory => CreateMemory(4);

        public override Span<byte> GetSpan() => throw new InvalidOperationException("The memory is gone.");

        public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException();

        public override void Unpin()
        {
        }

        protected override void Dispose(bool disposing)
        {
        }
    }

    /// <summary>A list whose content another thread changes after it was read once.</summary>
    private sealed class ChangingList(List<string> inner, Action onceRead) : IReadOnlyList<string>
    {
        private bool _isRead;

        public int Count => inner.Count;

        public string this[int index] => inner[index];

        public IEnumerator<string> GetEnumerator()
        {
            List<string>.Enumerator tags = inner.ToList().GetEnumerator();
            if (!_isRead) onceRead();
            _isRead = true;
            return tags;
        }

        System.Collections.IEnumerator System.Collections.IEnumerable.GetEnumerator() => GetEnumerator();
    }

    private sealed class ClosedScheduler : TaskScheduler
    {
        protected override IEnumerable<Task> GetScheduledTasks() => [];

        protected override void QueueTask(Task task) => throw new InvalidOperationException("It is closed.");

        protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;
    }
}
