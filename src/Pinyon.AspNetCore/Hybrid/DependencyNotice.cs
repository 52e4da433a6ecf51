namespace Pinyon.AspNetCore.Hybrid;

/// <summary>Tells a developer why dependency tracking has skipped a result, or has invalidated many entries.</summary>
/// <param name="Effect">The consequence for the cache.</param>
/// <param name="Cause">A short code for metrics, in snake case.</param>
/// <param name="Message">Sentences that explain the cause, and say what to do.</param>
internal sealed record DependencyNotice(NoticeEffect Effect, string Cause, string Message)
{
    /// <summary>The table that was changed, or null if the notice concerns no single table.</summary>
    public string? Table { get; init; }
}

/// <summary>The consequences that a <see cref="DependencyNotice"/> explains.</summary>
internal enum NoticeEffect
{
    /// <summary>A result was neither cached nor shared with other callers.</summary>
    NotCached,

    /// <summary>A result is invalidated by every change to its database.</summary>
    DependsOnAllTables,

    /// <summary>A change has invalidated all results of a table, except the lookups by key.</summary>
    InvalidatesLists,

    /// <summary>A change has invalidated all results of a table.</summary>
    InvalidatesTable,

    /// <summary>A change has invalidated all results of a database.</summary>
    InvalidatesDatabase,

    /// <summary>Results live only briefly, because their source is unknown or not accounted for.</summary>
    ShortLives,

    /// <summary>A result was not cached, but the callers that waited for it have received it.</summary>
    NotStored,
}
