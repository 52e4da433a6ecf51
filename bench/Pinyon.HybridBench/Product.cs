namespace Pinyon.HybridBench;

/// <summary>A type whose values can change.</summary>
public sealed class Product
{
    public int Id { get; set; }

    public decimal Price { get; set; }

    public string Text { get; set; } = "";

    public static Product Of(int length) => new() { Id = 1, Price = 4.5m, Text = new string('x', length) };
}
