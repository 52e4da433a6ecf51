using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class ClientConnectionLimiterTests
{
    private readonly List<string> _closed = [];

    [Fact]
    public void A_connection_over_the_limit_evicts_the_longest_idle_connection()
    {
        var queue = new ClientConnectionLimiter(2);
        Acquire(queue, "first");
        Acquire(queue, "second");

        Acquire(queue, "third").ShouldNotBeNull();

        _closed.ShouldBe(["first"]);
        queue.Count.ShouldBe(2);
        queue.Evicted.ShouldBe(1);
        queue.Rejected.ShouldBe(0);
    }

    [Fact]
    public void Eviction_skips_an_active_connection_and_closes_the_next_idle_one()
    {
        var queue = new ClientConnectionLimiter(2);
        Acquire(queue, "first")!.MarkActive();
        Acquire(queue, "second");

        Acquire(queue, "third");

        _closed.ShouldBe(["second"]);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void After_any_sequence_of_requests_the_longest_idle_connection_is_evicted(int seed)
    {
        const int Limit = 8;
        var random = new Random(seed);
        var limiter = new ClientConnectionLimiter(Limit, new MemoryBudget(long.MaxValue / 2));
        Dictionary<string, ClientConnectionLimiter.Permit> open = [];
        List<string> idle = [];
        for (int step = 0; step < 2_000; step++)
        {
            string? victim = open.Count == Limit ? idle.FirstOrDefault() : null;
            _closed.Clear();
            if (Acquire(limiter, $"{step}") is { } permit)
            {
                open[$"{step}"] = permit;
                idle.Add($"{step}");
            }

            _closed.SingleOrDefault().ShouldBe(victim);
            if (victim is not null && open.Remove(victim)) idle.Remove(victim);
            open.Count.ShouldBeLessThanOrEqualTo(Limit);

            foreach (string name in random.GetItems<string>([.. open.Keys], random.Next(12)))
            {
                open[name].Charge(random.Next(2));
                open[name].MarkActive();
                idle.Remove(name);
                if (random.Next(2) == 0) continue;
                open[name].MarkIdle();
                idle.Add(name);
            }
        }
    }

    [Fact]
    public void A_connection_that_has_just_become_idle_is_evicted_last()
    {
        var queue = new ClientConnectionLimiter(2);
        ClientConnectionLimiter.Permit first = Acquire(queue, "first")!;
        Acquire(queue, "second");
        first.MarkActive();
        first.MarkIdle();

        Acquire(queue, "third");
        Acquire(queue, "fourth");

        _closed.ShouldBe(["second", "first"]);
    }

    [Fact]
    public void A_new_connection_is_refused_when_all_connections_are_active()
    {
        var queue = new ClientConnectionLimiter(1);
        Acquire(queue, "first")!.MarkActive();

        Acquire(queue, "second").ShouldBeNull();

        _closed.ShouldBeEmpty();
        queue.Rejected.ShouldBe(1);
        queue.Count.ShouldBe(1);
    }

    [Fact]
    public void A_permit_is_released_only_once_when_evicted_or_disposed_twice()
    {
        var queue = new ClientConnectionLimiter(1);
        ClientConnectionLimiter.Permit first = Acquire(queue, "first")!;
        ClientConnectionLimiter.Permit second = Acquire(queue, "second")!;

        first.MarkIdle();
        first.Dispose();
        queue.Count.ShouldBe(1);
        second.Dispose();
        second.Dispose();

        queue.Count.ShouldBe(0);
    }

    [Fact]
    public void While_many_evicted_connections_are_closing_a_new_one_waits_and_gets_no_memory()
    {
        var memory = new MemoryBudget(maxBytes: 100);
        var queue = new ClientConnectionLimiter(100, memory);
        ClientConnectionLimiter.Permit[] permits = [.. Enumerable.Range(0, 11).Select(i => Acquire(queue, $"{i}")!)];

        foreach (ClientConnectionLimiter.Permit permit in permits) permit.Charge(100);

        _closed.ShouldBe(["0", "1", "2", "3", "4", "5", "6", "7", "8", "10"]);
        Task closed = queue.EvictedClosed;
        closed.IsCompleted.ShouldBeFalse();
        foreach (ClientConnectionLimiter.Permit permit in permits) permit.Dispose();
        closed.IsCompleted.ShouldBeTrue();
        memory.UsedBytes.ShouldBe(0);
    }

    private ClientConnectionLimiter.Permit? Acquire(ClientConnectionLimiter queue, string name) =>
        queue.TryAcquire(() => _closed.Add(name));
}
