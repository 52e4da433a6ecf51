using System.Collections.Concurrent;

namespace Pinyon.TestKit.Histories;

/// <summary>Records the operations of many clients with their times. Thread-safe.</summary>
/// <remarks>
/// One counter defines the order. It is incremented before a request is sent and after its response arrives. An
/// operation that completed before another started therefore has the lower number, whatever the clock's resolution.
/// </remarks>
/// <param name="time">The clock of all recorded times.</param>
internal sealed class HistoryRecorder(TimeProvider time)
{
    private readonly ConcurrentDictionary<string, ConcurrentQueue<Operation>> _operations = new();
    private readonly long _began = time.GetTimestamp();
    private long _order;

    public IEnumerable<Operation> Operations => _operations.Values.SelectMany(operations => operations);

    public Moment Now() => new(Interlocked.Increment(ref _order), time.GetElapsedTime(_began));

    public void Add(string key, Operation operation) =>
        _operations.GetOrAdd(key, _ => new ConcurrentQueue<Operation>()).Enqueue(operation);

    /// <summary>Calls <paramref name="visitor"/> with the operations of each key.</summary>
    public void Visit(Action<string, IReadOnlyList<Operation>> visitor)
    {
        foreach ((string key, ConcurrentQueue<Operation> queue) in _operations.OrderBy(pair => pair.Key))
        {
            visitor(key, [.. queue]);
        }
    }

    /// <summary>Checks the history of every key against a rule.</summary>
    /// <exception cref="HistoryException">A key violates the rule. The message shows the operations.</exception>
    public void Check(Consistency consistency)
    {
        foreach ((string key, ConcurrentQueue<Operation> queue) in _operations.OrderBy(pair => pair.Key))
        {
            Operation[] recorded = [.. queue];
            Operation[] operations = Disputes.Relax(recorded, consistency);
            if (!consistency.Allows(operations))
            {
                throw new HistoryException(key, $"{consistency}", CounterexampleFinder.Find(operations, consistency));
            }

            if (new DisputedReadRule(recorded, consistency).FindViolation() is { } violation)
            {
                string rule = violation[^1].Found is null ? "misses" : "values from before it";
                throw new HistoryException(key, $"read during a failure without {rule}", violation);
            }
        }
    }
}
