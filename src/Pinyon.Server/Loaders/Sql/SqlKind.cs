namespace Pinyon.Server.Loaders.Sql;

/// <summary>The databases that values can be loaded from.</summary>
internal enum SqlKind
{
    Sqlite,
    Postgres,

    /// <summary>MySQL and MariaDB.</summary>
    MySql,
}
