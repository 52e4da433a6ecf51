namespace Pinyon.Reports;

/// <summary>A degraded state of a member that an operator should investigate.</summary>
/// <param name="Code">The kind of problem. Newer versions may add codes to the constants of this type.</param>
/// <param name="Message">A description of the problem.</param>
internal sealed record HealthProblem(string Code, string Message)
{
    /// <summary>A node of another cluster has answered at a member's address.</summary>
    public const string ForeignNode = "foreign_node";

    /// <summary>The member reaches fewer members than its configured minimum, or cannot discover them.</summary>
    public const string Membership = "membership";

    /// <summary>Other members use a different member list.</summary>
    public const string RingMismatch = "ring_mismatch";

    /// <summary>The member's latest requests to some other members have failed.</summary>
    public const string UnreachableMembers = "unreachable_members";

    /// <summary>Some slots that the member serves have fewer replicas than a group asks for.</summary>
    public const string MissingReplicas = "missing_replicas";

    /// <summary>The origin of a group is failing or overloaded.</summary>
    public const string Origin = "origin";

    /// <summary>The member's groups differ from those of other members.</summary>
    public const string Groups = "groups";

    /// <summary>The member could not store replicated or migrated entries that are too large or unevictable.</summary>
    public const string UnstoredCopies = "unstored_copies";

    /// <summary>The member rejects writes, because a group is full of entries that may not be evicted.</summary>
    public const string FullGroup = "full_group";
}
