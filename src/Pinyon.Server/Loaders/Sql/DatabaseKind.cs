namespace Pinyon.Server.Loaders.Sql;

/// <summary>The database systems from which a cache group can load values.</summary>
internal enum DatabaseKind
{
    Sqlite,
    Postgres,

    /// <summary>MySQL or MariaDB, which use the same driver.</summary>
    MySql,
}
