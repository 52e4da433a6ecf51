using Pinyon.Invalidation;

namespace Pinyon.Tests.Invalidation;

public sealed class TagRemovalBatcherTests
{
    [Fact]
    public async Task An_overlap_is_granted_to_one_batch_and_later_removals_still_share_a_broadcast()
    {
        var batcher = new TagRemovalBatcher(TimeProvider.System);
        var replies = new TaskCompletionSource<bool>();
        int broadcasts = 0;
        Task running = RemoveAsync(1);

        batcher.AllowOverlap();
        Task[] removals = [running, RemoveAsync(2), RemoveAsync(3), RemoveAsync(4)];

        broadcasts.ShouldBe(2);
        replies.SetResult(true);
        await Task.WhenAll(removals);
        broadcasts.ShouldBe(3);

        Task RemoveAsync(ulong tag) => batcher.TryRemoveAsync(
            [tag], BroadcastAsync, TimeSpan.FromSeconds(1), TestContext.Current.CancellationToken);

        Task<bool> BroadcastAsync(ulong[] furtherTags)
        {
            broadcasts++;
            return replies.Task;
        }
    }
}
