using System.Text.Json;
using System.Text.Json.Serialization;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Caches random object graphs, some of which have state that JSON cannot carry.</summary>
public sealed class RandomCopyTests
{
    private const int Seeds = 400;

    [Fact]
    [Trait("Tier", "integration")]
    public void A_random_value_is_shared_exactly_if_its_copy_is_equal() => Trio.Run(async trio =>
    {
        int hits = 0;
        for (int seed = 0; seed < Seeds; seed++)
        {
            var value = Node.Create(new Random(seed), depth: 0, parent: null);
            string expected = value.Describe();
            Node copy = JsonSerializer.Deserialize<Node>(JsonSerializer.Serialize(value))!;

            Node first = await trio.A.GetOrCreateAsync($"{seed}", _ => ValueTask.FromResult(value));
            first.Describe().ShouldBe(expected, $"seed {seed}");
            foreach (PinyonHybridCache cache in trio.All)
            {
                (bool found, Node? hit) = await cache.TryGetAsync<Node>($"{seed}");
                found.ShouldBe(cache == trio.A || copy.Describe() == expected, $"seed {seed}: {expected}");
                if (found) hit!.Describe().ShouldBe(expected, $"seed {seed}");
                if (found && cache == trio.B) hits++;
            }
        }

        hits.ShouldBeInRange(Seeds / 4, Seeds * 3 / 4);
    });

    [JsonDerivedType(typeof(Node), "node")]
    [JsonDerivedType(typeof(Known), "known")]
    internal class Node
    {
        private int _count;

        public DateTime At { get; set; }

        public object? Any { get; set; }

        public Part? Part { get; set; }

        public IDictionary<string, Node> Named { get; set; } = new Dictionary<string, Node>();

        public IReadOnlyList<Node> Children { get; set; } = [];

        public string? Guarded { get; private set; }

        [JsonIgnore]
        public byte[]? Stamp { get; set; }

        [JsonIgnore]
        public List<Part> Owned { get; } = [new()];

        [JsonIgnore]
        public Node? Parent { get; set; }

        public static Node Create(Random random, int depth, Node? parent)
        {
            Node node = random.Next(2) == 0 ? new Node() : new Known { Rank = random.Next() };
            node.Parent = parent;
            node.At = new DateTime(2026, 1, 1, 0, 0, random.Next(60), (DateTimeKind)random.Next(3));
            if (IsRare()) node._count = 1;
            if (IsRare()) node.Guarded = "guarded";
            if (IsRare()) node.Stamp = new byte[random.Next(2)];
            if (IsRare()) node.Owned[0].Size = 1;
            if (IsRare()) node.Owned.Clear();
            if (IsRare()) node.Any = new object[] { true, 1, "a", new Part(), JsonElement.Parse("1") }[random.Next(5)];
            if (IsRare()) node.Named = new Dictionary<string, Node>(StringComparer.OrdinalIgnoreCase);
            if (random.Next(2) == 0) node.Part = IsRare() ? new UnknownPart() : new Part { Size = random.Next() };
            if (depth == 3) return node;

            node.Children = [.. Enumerable.Range(0, random.Next(3)).Select(_ => Create(random, depth + 1, node))];
            if (random.Next(3) == 0) node.Named["key"] = Create(random, depth + 1, node);
            return node;

            bool IsRare() => random.Next(70) == 0;
        }

        /// <summary>Returns everything that a caller can observe, apart from the parent.</summary>
        public string Describe() => string.Join(
            ' ',
            (this as Known)?.Rank,
            _count,
            At.Ticks,
            At.Kind,
            $"{Any?.GetType()}:{Any}",
            Part,
            Guarded,
            Stamp?.Length,
            $"[{string.Join(',', Owned)}]",
            ((Dictionary<string, Node>)Named).Comparer.Equals("a", "A"),
            $"[{string.Join(',', Named.Select(each => $"{each.Key}={each.Value.Describe()}"))}]",
            $"[{string.Join(',', Children.Select(each => each.Describe()))}]");
    }

    internal sealed class Known : Node
    {
        public int Rank { get; set; }
    }

    internal record Part
    {
        public int Size { get; set; }
    }

    internal sealed record UnknownPart : Part;
}
