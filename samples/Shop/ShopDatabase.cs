using System.Data.Common;
using Microsoft.AspNetCore.DataProtection.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Shop;

/// <summary>The database that all instances of the shop share.</summary>
internal sealed class ShopDatabase(DbContextOptions<ShopDatabase> options)
    : DbContext(options), IDataProtectionKeyContext
{
    public DbSet<Product> Products => Set<Product>();

    public DbSet<DataProtectionKey> DataProtectionKeys => Set<DataProtectionKey>();
}

[Index(nameof(Category))]
internal sealed class Product
{
    public int Id { get; init; }

    public int Category { get; init; }

    public required string Name { get; init; }

    public required string Description { get; init; }

    public int Cents { get; set; }
}

/// <summary>Counts the queries that this instance has sent to the database to serve requests.</summary>
internal sealed class QueryCounter : DbCommandInterceptor
{
    private int _count;

    public int Count => _count;

    public override ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command,
        CommandExecutedEventData eventData,
        DbDataReader result,
        CancellationToken cancellationToken = default)
    {
        Interlocked.Increment(ref _count);
        return new(result);
    }
}
