using Pinyon.Messages;
using Pinyon.Testing;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Operations;

/// <summary>Tests that a slow reader of a large value cannot keep the store's memory from writers.</summary>
public sealed class SlowReaderPinTests
{
    private const int Megabyte = 1 << 20;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_write_takes_the_memory_of_a_slow_reader(bool isStreamed) => Run(async (cluster, group) =>
    {
        // The store has space for only one such value.
        byte[] value = new byte[9 * Megabyte];
        await group.SetAsync("read", new CacheValue(value));
        await using CacheEntryStream slow = (await group.OpenReadAsync("read")).ShouldNotBeNull();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));

        if (isStreamed) await UploadAsync(cluster.Nodes[0], "written", value);
        else await group.SetAsync("written", new CacheValue(value));

        (await group.GetAsync("written")).ShouldNotBeNull().Length.ShouldBe(value.Length);
    });

    [Theory]
    [InlineData(10, true, true)]
    [InlineData(20, false, true)]
    [InlineData(20, true, false)]
    public void An_overdue_stream_continues_only_while_its_entry_is_unchanged(
        int seconds, bool isReplaced, bool continues) => Run(async (cluster, group) =>
    {
        await group.SetAsync("read", new CacheValue(new byte[Megabyte]));
        await using CacheEntryStream slow = (await group.OpenReadAsync("read")).ShouldNotBeNull();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(seconds));
        if (isReplaced) await group.SetAsync("read", new CacheValue(new byte[1]));

        Task reading = slow.ReadExactlyAsync(new byte[Megabyte]).AsTask();

        await Task.WhenAny(reading);
        (reading.Exception?.InnerException?.GetType()).ShouldBe(continues ? null : typeof(IOException));
    });

    private static void Run(Func<VirtualCluster, CacheGroup, Task> test) => VirtualCluster.Run(
        nodes: 1,
        node => node.Configure(options => options.MemoryBytes = 16 * Megabyte),
        cluster => test(cluster, cluster.Nodes[0].GetGroup()));

    private static async Task UploadAsync(VirtualNode node, string key, byte[] value)
    {
        var header = new PeerHeader(0, 0, IsRedirected: true, NotAfter: ulong.MaxValue);
        var item = new PeerItem(new CacheKey(key)) { Stream = new MemoryValueStream(value) };
        var request = new PeerRequest(PeerOperation.Set, PinyonNodeOptions.DefaultGroup, header, [item])
        {
            BudgetTimeout = TimeSpan.FromSeconds(1),
        };
        using PeerReply reply = await node.Node.Handler.HandleAsync(request, CancellationToken.None);
        reply.Results[0].Status.ShouldBe(PeerStatus.Stored);
    }
}
