namespace Pinyon.Benchmarks.Application;

/// <summary>A mutable object with a nested object and a list, as an application caches it.</summary>
internal sealed class Order
{
    public int Id { get; set; }

    public string Customer { get; set; } = "";

    public decimal Total { get; set; }

    public DateTime PlacedAt { get; set; }

    public Address Address { get; set; } = new();

    public List<string> Labels { get; set; } = [];

    public static Order Create(int id) => new()
    {
        Id = id,
        Customer = $"Customer number {id}",
        Total = 19.99m + id,
        PlacedAt = new DateTime(2026, 1, 1, 0, 0, 0, DateTimeKind.Utc).AddMinutes(id),
        Address = new Address { Street = $"{id} Pinyon Street", City = "Santa Fe", PostalCode = "87501" },
        Labels = ["paid", "gift", "express"],
    };
}

internal sealed class Address
{
    public string Street { get; set; } = "";

    public string City { get; set; } = "";

    public string PostalCode { get; set; } = "";
}
