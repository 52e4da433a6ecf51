namespace Pinyon.EntityFrameworkCore.Drivers;

/// <summary>The names of the EF Core providers that need special treatment.</summary>
internal static class ProviderNames
{
    public const string Sqlite = "Microsoft.EntityFrameworkCore.Sqlite";

    public const string PostgreSql = "Npgsql.EntityFrameworkCore.PostgreSQL";
}
