namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>Generates valid JSON texts, with one character for each byte.</summary>
/// <param name="random">The source of randomness.</param>
/// <param name="generateNumber">Returns the text of a number.</param>
internal sealed class JsonGenerator(Random random, Func<string> generateNumber)
{
    private const int MaxDepth = 4;

    private static readonly string[] Literals = ["true", "false", "null"];

    private static readonly string[] StringParts =
    [
        "a", "b", "price", " ", "/", @"\/", @"\\", "\\\"", @"\n", @"\t", @"\b", @"\u0000", @"\u001f", "\u007f",
        @"\u00e9", @"\u20AC", @"\ud83d\ude00", "\u00c3\u00a9", "\u00ff",
    ];

    /// <summary>Returns a value whose objects have at most <paramref name="maxProperties"/> properties.</summary>
    public string Generate(int maxProperties) => GenerateValue(maxProperties, depth: 0);

    private string GenerateValue(int maxProperties, int depth)
    {
        return random.Next(depth == 0 ? 2 : 0, depth == MaxDepth ? 5 : 9) switch
        {
            < 2 => generateNumber(),
            < 3 => Literals[random.Next(Literals.Length)],
            < 5 => GenerateString(),
            < 7 => $"[{Join(random.Next(5), GenerateChild)}]",
            _ => $"{{{Join(random.Next(maxProperties + 1), () => $"{GenerateString()}: {GenerateChild()}")}}}",
        };

        string GenerateChild() => GenerateValue(maxProperties, depth + 1);
    }

    private string GenerateString() => $"\"{string.Concat(random.GetItems(StringParts, random.Next(4)))}\"";

    private string Join(int count, Func<string> generate) =>
        string.Join(random.Next(2) == 0 ? "," : " ,\n", Enumerable.Range(0, count).Select(_ => generate()));
}
