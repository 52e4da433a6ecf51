using Pinyon.HitRates.Caches;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class LinkedQueueTests : IDisposable
{
    private readonly FakeEntries _entries = new(9);
    private readonly LinkedQueue _queue;

    public LinkedQueueTests()
    {
        _queue = new LinkedQueue(_entries.Entries, "test");
        for (int number = 1; number <= 3; number++) _queue.PushFront(Create(number));
        _queue.MarkAllIdle();
    }

    [Fact]
    public void MoveToFront_clears_the_idle_mark_of_only_the_moved_entry()
    {
        _queue.MoveToFront(FakeEntries.Reference(3));
        _queue.MoveToFront(FakeEntries.Reference(1));

        RemoveIdleEntries().ShouldBe([2]);
    }

    [Fact]
    public void PushIdle_inserts_an_entry_behind_the_entries_that_are_not_idle()
    {
        _queue.PushFront(Create(4));
        _queue.PushIdle(Create(5), charge: 1);

        RemoveIdleEntries().ShouldBe([1, 2, 3, 5]);
    }

    [Fact]
    public void Relocating_the_first_idle_entry_keeps_all_idle_marks()
    {
        _queue.PushFront(Create(4));
        _entries.Copy(3, 9);
        _queue.OnRelocated(FakeEntries.Reference(9));

        RemoveIdleEntries().ShouldBe([1, 2, 9]);
    }

    public void Dispose() => _entries.Dispose();

    private uint Create(int number) => _entries.Write(number, (ulong)number, charge: 1);

    private List<int> RemoveIdleEntries()
    {
        List<string> errors = [];
        _queue.CheckConsistency([], errors);
        errors.ShouldBeEmpty();
        List<int> numbers = [];
        while (_queue.IsBackIdle)
        {
            numbers.Add(FakeEntries.Number(_queue.Back));
            _queue.Remove(_queue.Back);
        }

        return numbers;
    }
}
