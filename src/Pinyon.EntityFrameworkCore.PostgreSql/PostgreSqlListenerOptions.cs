namespace Pinyon;

/// <summary>Options for following the changes of one PostgreSQL database.</summary>
public sealed class PostgreSqlListenerOptions
{
    /// <summary>
    /// The connection string of the primary server, for a role with the <c>REPLICATION</c> attribute. By default, the
    /// listener logs in as the context does. Set this option if the context uses a connection pooler, or to follow one
    /// of several databases that the context uses. Of several hosts, the listener selects the primary.
    /// </summary>
    public string? ConnectionString { get; set; }

    /// <summary>
    /// The name by which the context's connections know the followed database. The default is its name in
    /// <see cref="ConnectionString"/>. Set this option only if a connection pooler gives the database another name.
    /// </summary>
    public string? DatabaseName { get; set; }

    /// <summary>
    /// The publication that lists the context's tables, in lower-case letters, digits and underscores. The default is
    /// <c>pinyon</c>.
    /// </summary>
    public string Publication { get; set; } = "pinyon";

    /// <summary>
    /// The most bytes of write-ahead log that PostgreSQL may retain for the listener. The default is 1 GB. Beyond it,
    /// the listener drops its replication slot, starts again, and invalidates all entries that depend on the database.
    /// </summary>
    public long MaxLagBytes { get; set; } = 1 << 30;
}
