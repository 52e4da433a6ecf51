namespace Pinyon.TestKit.Histories;

/// <summary>The exception that is thrown when a history violates its consistency rule.</summary>
/// <param name="key">The key whose operations violate the rule.</param>
/// <param name="rule">The rule, as words that follow "is not".</param>
/// <param name="window">A minimal set of operations that violates the rule.</param>
internal sealed class HistoryException(string key, string rule, IReadOnlyList<Operation> window)
    : Exception($"'{key}' is not {rule}. These operations show it:\n\n{TimeDiagram.Draw(window)}")
{
    public IReadOnlyList<Operation> Window { get; } = window;
}
