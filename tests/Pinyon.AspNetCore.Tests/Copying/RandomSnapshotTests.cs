using System.Collections;
using System.Collections.Immutable;
using System.Reflection;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Tests.Copying;

/// <summary>Holds random graphs as local objects, and compares their copies by reflection.</summary>
public sealed class RandomSnapshotTests
{
    private const int Seeds = 300;

    [Fact]
    public void Each_copy_has_the_shape_of_the_original_and_shares_no_mutable_object()
    {
        for (int seed = 0; seed < Seeds; seed++)
        {
            Node original = CreateGraph(seed);
            L1Value<Node> held = SnapshotTests.Hold(original);
            Node first = SnapshotTests.Read(held);
            Node second = SnapshotTests.Read(held);

            Dictionary<object, object> firsts = Match(original, first, seed);
            Dictionary<object, object> seconds = Match(original, second, seed);
            firsts.Keys.Concat(firsts.Values).Concat(seconds.Values).Distinct(ReferenceEqualityComparer.Instance)
                .Count().ShouldBe(3 * firsts.Count, $"seed {seed}");
        }
    }

    [Fact]
    public void Changes_to_the_original_and_to_a_copy_do_not_reach_the_next_copy()
    {
        for (int seed = 0; seed < Seeds; seed++)
        {
            Node original = CreateGraph(seed);
            L1Value<Node> held = SnapshotTests.Hold(original);
            foreach ((object own, object copied) in Match(original, SnapshotTests.Read(held), seed))
            {
                Damage(own);
                Damage(copied);
            }

            Match(CreateGraph(seed), SnapshotTests.Read(held), seed);
        }

        static void Damage(object part)
        {
            if (part is Array array) Array.Clear(array);
            if (part is HashSet<Node> set) set.Clear();
            if (part is Node node) node.Number++;
        }
    }

    [Fact]
    public void The_sets_and_dictionaries_of_a_copy_find_their_keys()
    {
        int keys = 0;
        for (int seed = 0; seed < Seeds; seed++)
        {
            Node original = CreateGraph(seed);
            Node copy = SnapshotTests.Read(SnapshotTests.Hold(original));
            foreach (Node node in Match(original, copy, seed).Values.OfType<Node>())
            {
                node.Set.All(node.Set.Contains).ShouldBeTrue($"seed {seed}");
                node.Map.All(pair => node.Map[pair.Key] == pair.Value).ShouldBeTrue($"seed {seed}");
                keys += node.Set.Count + node.Map.Count;
            }
        }

        keys.ShouldBeGreaterThan(10 * Seeds);
    }

    [Fact]
    public void The_comparison_for_serialized_values_finds_no_loss_in_a_copy()
    {
        ComparedType plan = new LossDetector(options: null, MappedMembers.None).Describe(typeof(Tree));
        for (int seed = 0; seed < Seeds; seed++)
        {
            var original = new Tree(new Random(seed), parent: null, depth: 0);
            Tree copy = SnapshotTests.Read(SnapshotTests.Hold(original));
            new GraphComparison(plan, bytes: default).FindLostPart(original, copy).ShouldBeNull($"seed {seed}");

            copy.Damage();
            new GraphComparison(plan, bytes: default).FindLostPart(original, copy).ShouldNotBeNull($"seed {seed}");
        }
    }

    private static Node CreateGraph(int seed)
    {
        var random = new Random(seed);
        Node[] nodes =
            [.. Enumerable.Range(0, random.Next(1, 25)).Select(i => i % 3 == 0 ? new DerivedNode() : new Node())];
        List<object> others = [];
        foreach (Node node in nodes)
        {
            node.Number = random.Next();
            node.Hide(PickOrNull());
            node.Pair = CreatePair();
            node.Optional = random.Next(2) == 0 ? null : CreatePair();
            node.Any = CreateOther();
            node.Set.UnionWith(PickSome());
            node.Set.Remove(Pick());
            node.Set.Add(Pick());
            foreach (Node key in PickSome()) node.Map[(random.Next(2), key)] = Pick();
            (node as DerivedNode)?.Items.AddRange(PickSome());
        }

        return nodes[0];

        Node Pick() => nodes[random.Next(nodes.Length)];

        Node? PickOrNull() => random.Next(4) == 0 ? null : Pick();

        Node[] PickSome() => random.GetItems(nodes, random.Next(1, 5));

        Pair CreatePair() => new((byte)random.Next(), PickOrNull(), (random.NextInt64(), PickOrNull()));

        object CreateOther()
        {
            others.Add(random.Next(9) switch
            {
                0 => PickSome(),
                1 => new[] { CreatePair(), CreatePair(), CreatePair() },
                2 => new[,] { { Pick(), PickOrNull(), Pick() }, { PickOrNull(), Pick(), Pick() } },
                3 => new[,] { { CreatePair() }, { CreatePair() } },
                4 => CreatePair(),
                5 => new[] { random.Next(), random.Next() },
                6 => ImmutableArray.Create(PickSome()),
                7 when others.Count > 0 => others[random.Next(others.Count)],
                _ => new object?[] { $"text {random.Next()}", random.NextDouble(), others.LastOrDefault(), Pick() },
            });
            return others[^1];
        }
    }

    // Checks that two graphs are isomorphic, and returns the counterpart of each mutable object of the first.
    private static Dictionary<object, object> Match(object original, object copy, int seed)
    {
        Dictionary<object, object> matches = new(ReferenceEqualityComparer.Instance);
        Stack<(object? First, object? Second)> pending = new([(original, copy)]);
        while (pending.TryPop(out (object? First, object? Second) pair))
        {
            (object? first, object? second) = pair;
            (first?.GetType() == second?.GetType()).ShouldBeTrue($"seed {seed}");
            if (first is null or string || first.GetType().IsPrimitive)
            {
                Equals(first, second).ShouldBeTrue($"seed {seed}");
            }
            else if (first is not ValueType && !matches.TryAdd(first, second!))
            {
                ReferenceEquals(matches[first], second).ShouldBeTrue($"seed {seed}");
            }
            else
            {
                object?[] expected = GetParts(first);
                object?[] actual = GetParts(second!);
                actual.Length.ShouldBe(expected.Length, $"seed {seed}");
                foreach ((object?, object?) parts in expected.Zip(actual)) pending.Push(parts);
            }
        }

        return matches;
    }

    private static object?[] GetParts(object value)
    {
        if (value is IEnumerable items and not ValueType) return [.. items.Cast<object?>()];

        List<object?> parts = [];
        for (Type? type = value.GetType(); type is not null; type = type.BaseType)
        {
            FieldInfo[] fields = type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic);
            parts.AddRange(fields.Select(field => field.GetValue(value)));
        }

        return [.. parts];
    }

    internal readonly record struct Pair(byte Tag, Node? First, (long Number, Node? Node) Second);

    internal class Node
    {
        private Node? _hidden;

        public int Number { get; set; }

        public Pair Pair { get; set; }

        public Pair? Optional { get; set; }

        public object? Any { get; set; }

        public HashSet<Node> Set { get; } = [];

        public Dictionary<(int, Node), Node> Map { get; } = [];

        public void Hide(Node? node) => _hidden ??= node;
    }

    internal sealed class DerivedNode : Node
    {
        public List<Node> Items { get; } = [];
    }

    internal sealed class Tree
    {
        private readonly Tree? _parent;
        private readonly List<Tree> _children = [];

        public Tree(Random random, Tree? parent, int depth)
        {
            _parent = parent;
            Stamp = [(byte)random.Next()];
            Names = new(StringComparer.OrdinalIgnoreCase) { [$"name {random.Next()}"] = random.Next() };
            for (int i = random.Next(4 - depth); i > 0; i--) _children.Add(new Tree(random, this, depth + 1));
        }

        public byte[] Stamp { get; private set; }

        public Dictionary<string, int> Names { get; }

        public bool IsRoot => _parent is null;

        public IReadOnlyList<Tree> Children => _children;

        public void Damage() => (_children.LastOrDefault() ?? this).Stamp = [];
    }
}
