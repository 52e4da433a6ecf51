using System.Collections.Concurrent;
using Pinyon.Transactions;

namespace Pinyon.Procedures;

/// <summary>The procedures that this node can run, by name.</summary>
internal sealed class ProcedureTable
{
    /// <summary>The name of the procedure that does nothing, with which a transaction only locks keys.</summary>
    public const string Empty = "empty";

    private readonly ConcurrentDictionary<string, Procedure> _procedures =
        new(StringComparer.Ordinal) { [Empty] = static (_, _) => default };

    private readonly ConcurrentDictionary<string, GroupProcedure> _groupProcedures = new(StringComparer.Ordinal);

    /// <summary>Called with the group and key of a hash that a client has stored. Its fields may expire.</summary>
    public Action<string, CacheKey>? OnHashImported { get; set; }

    /// <summary>Registers a procedure for all groups, and replaces any earlier procedure of the same name.</summary>
    public void Register(string name, Procedure procedure) => _procedures[name] = procedure;

    /// <summary>Returns the procedure with the given name, or null if none is registered.</summary>
    public Procedure? Find(string name) => _procedures.GetValueOrDefault(name);

    public void RegisterGroupProcedure(string name, GroupProcedure procedure) => _groupProcedures[name] = procedure;

    public GroupProcedure? FindGroupProcedure(string name) => _groupProcedures.GetValueOrDefault(name);
}

/// <summary>
/// Code that reads and writes keys atomically at the node that owns them all. It runs while the keys are locked, so
/// it must not block, and must use the cache only through <paramref name="view"/>.
/// </summary>
/// <param name="view">The procedure's keys. The view is valid only until the procedure returns.</param>
/// <param name="argument">The caller's argument. It may come from another member, so validate it.</param>
/// <returns>The result for the caller, in memory that the procedure does not reuse.</returns>
internal delegate ReadOnlyMemory<byte> Procedure(IProcedureView view, ReadOnlyMemory<byte> argument);
