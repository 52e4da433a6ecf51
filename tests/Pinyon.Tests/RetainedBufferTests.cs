using System.Text;
using Pinyon.Loading;
using Pinyon.Testing;

namespace Pinyon.Tests;

/// <summary>
/// Tests that background work retains no request's buffer. Each key is a slice of a larger buffer, as it is in a
/// message from a client or another member.
/// </summary>
public sealed class RetainedBufferTests
{
    private const string Group = "things";
    private const int Keys = 60;

    private static readonly TimeSpan RefreshAfter = TimeSpan.FromSeconds(1);

    private readonly List<WeakReference> _buffers = [];
    private readonly TaskCompletionSource _originRecovered = new();
    private bool _isOriginStalled;
    private int _loads;

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, true)]
    [InlineData(1, false)]
    public void Writes_queued_for_an_unreachable_member_retain_no_request_buffer(int replicas, bool waitForReplicas) =>
        Run(
            group => (group.ReplicaCount, group.WaitForReplicas) = (replicas, waitForReplicas),
            async (cluster, group) =>
            {
                cluster.Partition(cluster.Nodes[2]);

                for (int i = 0; i < 2 * Keys; i++)
                {
                    await group.SetAsync(CreateKey(i % Keys), new CacheValue(new byte[9]));
                }
                for (int i = 0; i < Keys; i++) await group.RemoveAsync(CreateKey(Keys + i));

                await ShouldRetainNoRequestAsync(cluster);
            });

    [Fact]
    public void Loads_queued_for_an_unreachable_replica_retain_no_request_buffer() => Run(
        group => (group.ReplicaCount, group.Loader) = (2, LoadAsync),
        async (cluster, group) =>
        {
            cluster.Partition(cluster.Nodes[2]);

            for (int i = 0; i < Keys; i++) await group.GetAsync(CreateKey(i));

            await ShouldRetainNoRequestAsync(cluster);
        });

    [Fact]
    public void Refreshes_that_wait_for_the_origin_retain_no_request_buffer() => Run(
        group => (group.RefreshAfter, group.Loader) = (RefreshAfter, LoadAsync),
        async (cluster, group) =>
        {
            await StartRefreshesAsync(cluster, group, Keys);

            await ShouldRetainNoRequestAsync(cluster);
            _loads.ShouldBe(2 * Keys);
        });

    [Fact]
    public void Refreshes_beyond_the_queue_limit_are_skipped() => Run(
        group => (group.RefreshAfter, group.Loader, group.MaxConcurrentLoads) = (RefreshAfter, LoadAsync, 1),
        async (cluster, group) =>
        {
            const int Count = ReadThroughLoader.MaxQueuedRefreshes + 100;
            await StartRefreshesAsync(cluster, group, Count);

            _originRecovered.SetResult();
            await cluster.AdvanceAsync(RefreshAfter / 2);

            (_loads - Count).ShouldBe(1 + ReadThroughLoader.MaxQueuedRefreshes);
        },
        nodes: 1);

    private static void Run(
        Action<GroupOptions> configure, Func<VirtualCluster, CacheGroup, Task> test, int nodes = 3) =>
        VirtualCluster.Run(
            nodes,
            node => node.Configure(options => options.AddGroup(Group, configure)),
            cluster => test(cluster, cluster.Nodes[0].GetGroup(Group)));

    private async Task StartRefreshesAsync(VirtualCluster cluster, CacheGroup group, int keys)
    {
        for (int i = 0; i < keys; i++) await group.GetAsync(CreateKey(i));
        await cluster.AdvanceAsync(2 * RefreshAfter);
        _isOriginStalled = true;
        for (int i = 0; i < keys; i++) await group.GetAsync(CreateKey(i));
    }

    private async ValueTask<LoadResult> LoadAsync(
        CacheKey key, LoadContext context, CancellationToken cancellationToken)
    {
        _loads++;
        if (_isOriginStalled) await _originRecovered.Task.WaitAsync(cancellationToken);
        return LoadResult.Found(new byte[9]);
    }

    private CacheKey CreateKey(int number)
    {
        byte[] request = new byte[1_000];
        _buffers.Add(new WeakReference(request));
        return new CacheKey(request.AsMemory(0, Encoding.UTF8.GetBytes($"key-{number}", request)));
    }

    private async Task ShouldRetainNoRequestAsync(VirtualCluster cluster)
    {
        await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(100));
        GC.Collect();

        // The test's own state machines and stack can still refer to the last requests.
        _buffers.Count(buffer => buffer.IsAlive).ShouldBeLessThanOrEqualTo(3);
    }
}
