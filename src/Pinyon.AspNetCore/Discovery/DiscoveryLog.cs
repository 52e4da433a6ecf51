using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Discovery;

/// <summary>The log messages of discovery through the application's database.</summary>
internal static partial class DiscoveryLog
{
    [LoggerMessage(120, LogLevel.Information,
        "{Name} finds the cluster {Cluster} through the table {Table}. Its peer port is {Address}.")]
    public static partial void Started(ILogger logger, string name, string cluster, string table, HostPort address);

    [LoggerMessage(121, LogLevel.Information, "UseDatabaseDiscovery has no effect, because {Reason}.")]
    public static partial void Skipped(ILogger logger, string reason);

    [LoggerMessage(122, LogLevel.Warning,
        "The table {Table} cannot be used, so no instance can join through this one. It keeps trying. {Failure}")]
    public static partial void TableFailed(ILogger logger, string table, string failure);

    [LoggerMessage(126, LogLevel.Information, "Waiting for the table {Table}. {Failure}")]
    public static partial void TableAwaited(ILogger logger, string table, string failure);

    [LoggerMessage(123, LogLevel.Information, "The table {Table} can be used now.")]
    public static partial void TableRecovered(ILogger logger, string table);

    [LoggerMessage(124, LogLevel.Warning,
        "The cluster {Other} uses this database too, and its commits do not invalidate the entries of {Cluster}. If "
        + "it changes cached data, give both applications the same Pinyon:ClusterName.")]
    public static partial void OtherCluster(ILogger logger, string other, string cluster);

    [LoggerMessage(125, LogLevel.Warning,
        "The row of another process, {Name} at {Address}, has expired. That process has probably ended. If not, it "
        + "cannot use the database, and may cache separately until it can.")]
    public static partial void RowExpired(ILogger logger, string name, string address);
}
