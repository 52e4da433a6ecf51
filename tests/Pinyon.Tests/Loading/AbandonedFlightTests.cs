using System.Threading.Channels;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Loading;

/// <summary>A flight that has started continues without callers, and writes still detach it.</summary>
public sealed class AbandonedFlightTests : IAsyncDisposable
{
    private static readonly CacheKey Left = "{t}left";
    private static readonly CacheKey Wanted = "{t}wanted";

    private readonly Channel<Call> _calls = Channel.CreateUnbounded<Call>();
    private readonly TestCluster _cluster;

    public AbandonedFlightTests() => _cluster = TestCluster.With(new GroupOptions
    {
        Name = "default",
        UseHashTags = true,
        BatchLoader = async (keys, _, _) =>
        {
            var call = new Call(keys, new(TaskCreationOptions.RunContinuationsAsynchronously));
            _calls.Writer.TryWrite(call);
            string text = await call.Text.Task;
            return [.. keys.Select(_ => ScriptedLoader.Text(text))];
        },
    });

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_load_abandoned_by_all_callers_still_serves_a_later_caller()
    {
        (Call first, Task<CacheEntry?> wanted) = await LeaveAsync();

        Task<CacheEntry?> later = Owner.GetAsync(Left, Cancellation).AsTask();
        first.Text.SetResult("old");

        ScriptedLoader.TextOf(await later).ShouldBe("old");
        ScriptedLoader.TextOf(await wanted).ShouldBe("old");
    }

    [Fact]
    public async Task An_abandoned_load_is_not_stored_after_a_write_to_its_key()
    {
        // The written entry is gone again when the load completes.
        (Call call, Task<CacheEntry?> wanted) = await LeaveAsync();
        var brief = new CacheValue("set"u8.ToArray(), timeToLive: TimeSpan.FromSeconds(1));
        await Owner.SetAsync(Left, brief, Cancellation);
        _cluster.Time.Advance(TimeSpan.FromSeconds(2));

        call.Text.SetResult("old");

        ScriptedLoader.TextOf(await wanted).ShouldBe("old");
        (await Owner.GetIfPresentAsync(Left, Cancellation)).ShouldBeNull();
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private CacheGroup Owner => _cluster[_cluster["a"].GetGroup("default").GetOwner(Left).Name].GetGroup("default");

    /// <summary>Requests both keys, lets another caller request one of them, and cancels the first request.</summary>
    private async Task<(Call Call, Task<CacheEntry?> Wanted)> LeaveAsync()
    {
        using var leaving = new CancellationTokenSource();
        Task both = Owner.GetManyAsync([Left, Wanted], leaving.Token).AsTask();
        Call call = await NextCallAsync();
        Task<CacheEntry?> wanted = Owner.GetAsync(Wanted, Cancellation).AsTask();
        await leaving.CancelAsync();
        await Should.ThrowAsync<OperationCanceledException>(both);
        return (call, wanted);
    }

    private Task<Call> NextCallAsync() =>
        _calls.Reader.ReadAsync(Cancellation).AsTask().WaitAsync(ScriptedLoader.WaitTimeout, Cancellation);

    private sealed record Call(IReadOnlyList<CacheKey> Keys, TaskCompletionSource<string> Text);
}
