using Microsoft.Extensions.Logging;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>The log messages of the PostgreSQL listener.</summary>
internal static partial class ListenerLog
{
    [LoggerMessage(810, LogLevel.Information,
        "This instance now follows the changes of the database {Database} for {Context}.")]
    public static partial void Listening(ILogger logger, string database, string context);

    [LoggerMessage(811, LogLevel.Warning,
        "Changes that other programs make to the database {Database} of {Context} can stay invisible for up to "
        + "MaxStaleness. {Problem}")]
    public static partial void Problem(ILogger logger, string database, string context, string problem);

    [LoggerMessage(812, LogLevel.Information,
        "Invalidated all entries that depend on the database {Database}, because changes may have been missed.")]
    public static partial void InvalidatedDatabase(ILogger logger, string database);
}
