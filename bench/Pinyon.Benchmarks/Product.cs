namespace Pinyon.Benchmarks;

/// <summary>A mutable type, so that HybridCache must return a separate instance to each caller.</summary>
public sealed class Product
{
    /// <summary>Gets or sets the product number.</summary>
    public int Id { get; set; } = 1;

    /// <summary>Gets or sets the price.</summary>
    public decimal Price { get; set; } = 4.5m;

    /// <summary>Gets or sets the text that determines the serialized size.</summary>
    public string Text { get; set; } = "";
}
