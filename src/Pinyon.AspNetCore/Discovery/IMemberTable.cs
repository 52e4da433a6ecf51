namespace Pinyon.AspNetCore.Discovery;

/// <summary>
/// The table in the application's database in which the processes register. Another package implements it. Calls must
/// not overlap.
/// </summary>
internal interface IMemberTable : IDisposable
{
    /// <summary>The table's name, for messages.</summary>
    string Name { get; }

    /// <summary>Returns where the database is, without connecting, or null if it is not relational.</summary>
    /// <exception cref="InvalidOperationException">The context has no connection of its own.</exception>
    DatabaseLocation? Locate();

    /// <summary>Starts over with the application's current settings, and creates the table if it is missing.</summary>
    /// <exception cref="Exception">The table cannot be used yet. The message says what to do.</exception>
    Task PrepareAsync(CancellationToken cancellationToken);

    /// <summary>Sets the version and the fingerprint of a row, and inserts the row if it is missing.</summary>
    Task WriteAsync(MemberRow row, CancellationToken cancellationToken);

    /// <summary>Returns at most <paramref name="limit"/> rows, beginning with those of one cluster.</summary>
    Task<MemberRow[]> ReadAsync(string cluster, int limit, CancellationToken cancellationToken);

    /// <summary>Deletes a row unless its version has become higher, and returns whether it did.</summary>
    Task<bool> DeleteAsync(MemberRow row, CancellationToken cancellationToken);
}

/// <summary>The registration of one process.</summary>
/// <param name="Id">A random text that identifies the process.</param>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="Name">The node's name.</param>
/// <param name="Address">The advertised address of the peer port, as <c>HOST:PORT</c>.</param>
/// <param name="Fingerprint">The hash of the process's certificate, or null if the row proves none.</param>
/// <param name="Version">A number that the process raises while it runs.</param>
internal sealed record MemberRow(
    string Id, string Cluster, string Name, string Address, string? Fingerprint, long Version);

/// <summary>The place of a database, from which a node derives its own address.</summary>
/// <param name="Host">The server's name or IP address, or empty if it is unknown.</param>
/// <param name="IsFile">Whether the database is a file, so that all members run on this machine.</param>
internal sealed record DatabaseLocation(string Host, bool IsFile = false);
