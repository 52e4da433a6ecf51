using System.Collections.Concurrent;

namespace Pinyon.Transactions;

/// <summary>The procedures that this node can run in transactions, by name.</summary>
internal sealed class ProcedureTable
{
    /// <summary>The name of the procedure that does nothing, with which a transaction only locks keys.</summary>
    public const string Empty = "empty";

    private readonly ConcurrentDictionary<string, Procedure> _procedures =
        new(StringComparer.Ordinal) { [Empty] = static (_, _) => default };

    /// <summary>Registers a procedure for all groups, and replaces any earlier procedure of the same name.</summary>
    public void Register(string name, Procedure procedure) => _procedures[name] = procedure;

    /// <summary>Returns the procedure with the given name, or null if none is registered.</summary>
    public Procedure? Find(string name) => _procedures.GetValueOrDefault(name);
}
