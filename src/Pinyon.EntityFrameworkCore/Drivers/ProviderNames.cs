using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>The names of the EF Core providers that need special treatment.</summary>
internal static class ProviderNames
{
    public const string Sqlite = "Microsoft.EntityFrameworkCore.Sqlite";

    public const string PostgreSql = "Npgsql.EntityFrameworkCore.PostgreSQL";

    public const string SqlServer = "Microsoft.EntityFrameworkCore.SqlServer";

    /// <summary>The provider that uses the driver MySql.Data.</summary>
    public const string OracleMySql = "MySql.EntityFrameworkCore";

    /// <summary>Returns <see cref="DatabaseFacade.ProviderName"/> without its search of all providers.</summary>
    public static string Of(DbContext context) => context.GetService<IDatabaseProvider>().Name;

    /// <summary>Returns whether a name is that of one of the several providers for MySQL and MariaDB.</summary>
    public static bool IsMySql(string? name) => name?.Contains("MySql", StringComparison.Ordinal) is true;
}
