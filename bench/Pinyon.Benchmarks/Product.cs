namespace Pinyon.Benchmarks;

/// <summary>The entity that the workloads of EF Core query and save.</summary>
public sealed class Product
{
    /// <summary>Gets or sets the product number.</summary>
    public int Id { get; set; } = 1;

    /// <summary>Gets or sets the category. Without an integer outside the key, a save reads no new values.</summary>
    public int Category { get; set; } = 1;

    /// <summary>Gets or sets the price.</summary>
    public decimal Price { get; set; } = 4.5m;

    /// <summary>Gets or sets the text that determines the serialized size.</summary>
    public string Text { get; set; } = "";
}
