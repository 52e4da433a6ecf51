using System.ComponentModel;
using Microsoft.EntityFrameworkCore;

namespace Pinyon.Benchmarks.Loaders;

/// <summary>The tables of the loaders section, which the driver creates and fills.</summary>
internal sealed class StoreDatabase(DbContextOptions<StoreDatabase> options) : DbContext(options)
{
    public DbSet<Item> Items => Set<Item>();

    public DbSet<Order> Orders => Set<Order>();

    public DbSet<OrderLine> OrderLines => Set<OrderLine>();
}

/// <summary>A row of the cold start. The attribute lets Microsoft's cache return it without a copy.</summary>
[ImmutableObject(true)]
internal sealed record Item(int Id, string Name, decimal Price);

/// <summary>An entity that JSON cannot restore, because its setters are private and its lines refer to it.</summary>
internal sealed class Order
{
    private readonly List<OrderLine> _lines = [];

    public int Id { get; private set; }

    public string Customer { get; private set; } = "";

    public IReadOnlyList<OrderLine> Lines => _lines;
}

internal sealed class OrderLine
{
    public int Id { get; private set; }

    public int OrderId { get; private set; }

    public Order Order { get; private set; } = null!;

    public string Product { get; private set; } = "";

    public decimal Price { get; private set; }

    public int Quantity { get; private set; }

    public void AddUnit() => Quantity++;
}

/// <summary>The data of an <see cref="Order"/> in a form that JSON restores.</summary>
internal sealed record OrderRecord(int Id, string Customer, List<LineRecord> Lines)
{
    public static OrderRecord From(Order order) => new(
        order.Id,
        order.Customer,
        [.. order.Lines.Select(line => new LineRecord(line.Id, line.Product, line.Price, line.Quantity))]);
}

internal sealed record LineRecord(int Id, string Product, decimal Price, int Quantity);
