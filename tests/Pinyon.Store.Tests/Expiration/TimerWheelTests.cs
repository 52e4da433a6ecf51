using Pinyon.Store.Expiration;
using Pinyon.Store.Tests.Entries;

namespace Pinyon.Store.Tests.Expiration;

public sealed class TimerWheelTests
{
    private readonly NativeEntries _entries = new();

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 20)];

    [Theory]
    [InlineData(1)]
    [InlineData(63)]
    [InlineData(64)]
    [InlineData(4095)]
    [InlineData(4096)]
    [InlineData(1L << 60)]
    [InlineData(long.MaxValue - 1)]
    public void A_timer_fires_at_its_expiration_time_and_not_before(long end)
    {
        var wheel = new TimerWheel(_entries.Memory);
        uint entry = EndingAt(end);
        wheel.Schedule(entry);

        Fire(wheel, end - 1).ShouldBeEmpty();
        Fire(wheel, end).ShouldBe([entry]);
        Fire(wheel, long.MaxValue).ShouldBeEmpty();
    }

    [Fact]
    public void An_entry_without_an_expiration_never_fires()
    {
        var wheel = new TimerWheel(_entries.Memory);
        uint entry = EndingAt(10);
        wheel.Schedule(entry);
        wheel.Unschedule(entry);
        _entries.Memory.ExpirationTime(entry) = Expiry.Never;
        wheel.Schedule(entry);

        Fire(wheel, long.MaxValue).ShouldBeEmpty();
    }

    [Fact]
    public void An_expiration_in_the_past_fires_at_the_next_advance()
    {
        var wheel = new TimerWheel(_entries.Memory);
        Fire(wheel, 1000);
        uint entry = EndingAt(3);
        wheel.Schedule(entry);

        Fire(wheel, 999).ShouldBeEmpty();
        Fire(wheel, 1000).ShouldBe([entry]);
    }

    [Fact]
    public void Unscheduling_an_entry_twice_does_not_affect_other_entries()
    {
        var wheel = new TimerWheel(_entries.Memory);
        uint[] entries = [EndingAt(70), EndingAt(71), EndingAt(72)];
        foreach (uint entry in entries) wheel.Schedule(entry);

        wheel.Unschedule(entries[1]);
        wheel.Unschedule(entries[1]);

        Fire(wheel, 100).ShouldBe([entries[0], entries[2]], ignoreOrder: true);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void The_wheel_matches_a_simple_list_under_random_schedules_and_time_jumps(int seed)
    {
        var random = new Random(seed);
        var wheel = new TimerWheel(_entries.Memory);
        List<uint> armed = [];
        long now = 0;
        for (int step = 0; step < 2000; step++)
        {
            switch (random.Next(6))
            {
                case < 3:
                    armed.Add(EndingAt(now + 1 + Distance(random)));
                    wheel.Schedule(armed[^1]);
                    break;
                case 3 when armed.Count > 0:
                    uint moved = armed[random.Next(armed.Count)];
                    wheel.Unschedule(moved);
                    _entries.Memory.ExpirationTime(moved) = now + 1 + Distance(random);
                    wheel.Schedule(moved);
                    break;
                case 4 when armed.Count > 0:
                    int index = random.Next(armed.Count);
                    wheel.Unschedule(armed[index]);
                    armed.RemoveAt(index);
                    break;
                default:
                    now += Distance(random);
                    // Sometimes interrupts the walk, as a small maxWork would, and resumes it later.
                    int steps = random.Next(2) == 0 ? random.Next(5) : int.MaxValue;
                    List<uint> fired = Fire(wheel, now, steps);
                    fired.TrueForAll(entry => EndOf(entry) <= now).ShouldBeTrue($"seed {seed}, step {step}");
                    armed.RemoveAll(fired.Contains).ShouldBe(fired.Count, $"seed {seed}, step {step}");
                    bool complete = steps < int.MaxValue || armed.TrueForAll(entry => EndOf(entry) > now);
                    complete.ShouldBeTrue($"seed {seed}, step {step}");
                    break;
            }
        }

        Fire(wheel, long.MaxValue).ShouldBe(armed, ignoreOrder: true, $"seed {seed}");
    }

    private static long Distance(Random random) => random.NextInt64(1L << random.Next(40));

    private long EndOf(uint entry) => _entries.Memory.ExpirationTime(entry);

    private uint EndingAt(long end) => _entries.Write("key"u8, default, new WriteOptions(1, ExpiresAt: end));

    private static List<uint> Fire(TimerWheel wheel, long now, int steps = int.MaxValue)
    {
        List<uint> fired = [];
        for (int i = 0; i < steps && wheel.Advance(now, out uint entry); i++)
        {
            if (entry != 0) fired.Add(entry);
        }

        return fired;
    }
}
