using Microsoft.EntityFrameworkCore;

namespace Pinyon.UpgradeApp;

internal sealed class ItemContext(DbContextOptions<ItemContext> options) : DbContext(options)
{
    public DbSet<Item> Items => Set<Item>();
}

internal sealed class Item
{
    public required string Id { get; set; }

    public int Number { get; set; }
}
