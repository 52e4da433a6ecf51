using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class GhostQueueTests
{
    private readonly GhostQueue _ghosts = new(3);

    [Fact]
    public void Adding_to_a_full_queue_drops_the_oldest_key()
    {
        Add(1, 2, 3, 4);

        _ghosts.Remove(1).ShouldBeFalse();
        _ghosts.Remove(2).ShouldBeTrue();
    }

    [Fact]
    public void Removing_a_key_succeeds_only_the_first_time()
    {
        Add(1);

        _ghosts.Remove(1).ShouldBeTrue();
        _ghosts.Remove(1).ShouldBeFalse();
    }

    [Fact]
    public void Removing_a_key_from_the_middle_makes_room_for_another()
    {
        Add(1, 2, 3);
        _ghosts.Remove(2).ShouldBeTrue();
        Add(4);

        _ghosts.Remove(1).ShouldBeTrue();
        _ghosts.Remove(4).ShouldBeTrue();
    }

    [Fact]
    public void Growing_the_queue_keeps_its_keys_in_order()
    {
        Add(1, 2, 3);
        _ghosts.Resize(5);
        Add(4, 5, 6);

        _ghosts.Count.ShouldBe(5);
        _ghosts.Remove(1).ShouldBeFalse();
        _ghosts.Remove(2).ShouldBeTrue();
    }

    [Fact]
    public void Shrinking_the_queue_drops_the_oldest_keys()
    {
        Add(1, 2, 3);
        _ghosts.Resize(1);

        _ghosts.Remove(2).ShouldBeFalse();
        _ghosts.Remove(3).ShouldBeTrue();
    }

    [Fact]
    public void The_queue_keeps_the_most_recent_keys_under_random_operations()
    {
        const int Seed = 7;
        const int Capacity = 500;
        var random = new Random(Seed);
        var ghosts = new GhostQueue(Capacity);
        LinkedList<ulong> model = [];
        for (int i = 0; i < 30_000; i++)
        {
            ulong hash = (ulong)random.Next(1, 1500) * 0x9E37_79B9_7F4A_7C15;
            if (random.Next(3) == 0)
            {
                ghosts.Remove(hash).ShouldBe(model.Remove(hash), $"seed {Seed}, step {i}");
            }
            else
            {
                ghosts.Add(hash);
                model.Remove(hash);
                model.AddLast(hash);
                if (model.Count > Capacity) model.RemoveFirst();
            }

            ghosts.Count.ShouldBe(model.Count, $"seed {Seed}, step {i}");
        }
    }

    [Fact]
    public void The_queue_uses_less_than_nine_bytes_per_key()
    {
        foreach (int capacity in (int[])[1_000, 10_007, 1_000_000])
        {
            (new GhostQueue(capacity).Bytes / (double)capacity).ShouldBeLessThan(8.9);
        }
    }

    private void Add(params ReadOnlySpan<ulong> hashes)
    {
        foreach (ulong hash in hashes) _ghosts.Add(hash);
    }
}
