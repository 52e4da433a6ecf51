using Pinyon.NearCaching;

namespace Pinyon.Tests.NearCaching;

public sealed class L1HitQueueTests
{
    [Fact]
    public void The_queue_drops_keys_beyond_its_size_limit()
    {
        var queue = new L1HitQueue();
        byte[] key = new byte[60_000];

        for (int round = 0; round < 2; round++)
        {
            for (int i = 0; i < 1_000; i++) queue.Add(key);
            int taken = 0;
            while (queue.TryTake(out _)) taken++;
            taken.ShouldBeInRange(30, 35);
        }
    }
}
