using System.Collections;
using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Collections.ObjectModel;
using System.ComponentModel;
using System.Globalization;
using System.Net;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.ChangeTracking;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.L1;

namespace Pinyon.AspNetCore.Tests.Copying;

/// <summary>Tests which parts of a local object are copied, shared or refused.</summary>
[Collection(typeof(RunsAlone))]
public sealed class SnapshotTests
{
    private const long MaxBytes = 64 << 20;

    private static readonly Tier Gold = new();

    private static readonly Dictionary<string, Func<object>> SharedParts = new()
    {
        ["enumeration class"] = () => Status.Paid,
        ["enumeration class with a writable field"] = () => Status.Open,
        ["subclass of an enumeration class"] = () => Status.Lost,
        ["nested enumeration class"] = () => Gold,
        ["immutable record"] = () => new Money(5, "EUR"),
        ["immutable list"] = () => ImmutableList.Create(new Money(5, "EUR")),
        ["type"] = () => typeof(Money),
        ["culture"] = () => CultureInfo.ReadOnly(new CultureInfo("")),
        ["time zone"] = () => TimeZoneInfo.CreateCustomTimeZone("pine", TimeSpan.FromHours(1), null, null),
        ["encoding"] = () => new UTF8Encoding(false),
        ["regex"] = () => new Regex($"a{MaxBytes}", RegexOptions.NonBacktracking),
        ["empty array"] = Array.Empty<Box>,
        ["DBNull"] = () => DBNull.Value,
        ["address"] = () => IPAddress.Loopback,
        ["comparer"] = () => StringComparer.InvariantCultureIgnoreCase,
        ["lock"] = Activator.CreateInstance<Lock>,
    };

    private static readonly Dictionary<string, (Func<object> Create, string Noun)> Obstacles = new()
    {
        ["context"] = (() => new DbContext(new DbContextOptionsBuilder().Options), "service"),
        ["semaphore"] = (() => new SemaphoreSlim(1), "service"),
        ["lazy"] = (() => new Lazy<int>(() => 1), "service"),
        ["task"] = (() => new TaskCompletionSource().Task, "service"),
        ["pooled JSON"] = (() => JsonDocument.Parse("[1]"), "disposable"),
        ["delegate"] = (() => new Func<int>(() => 1), "delegate"),
        ["subscribed collection"] = (CreateSubscribedCollection, "AsNoTracking"),
        ["stream"] = (() => new MemoryStream(), "stream"),
        ["address"] = (() => (nint)8, "handle"),
        ["finalizable"] = (() => new WeakReference<string>("pine"), "handle"),
        ["inline array"] = (() => new InlineArray2<Box>(), "raw memory"),
        ["iterator"] = (() => Enumerable.Range(0, 3).Select(i => i + 1), "ToList"),
        ["query"] = (() => new List<int>().AsQueryable(), "ToList"),
        ["concurrent dictionary"] = (() => new ConcurrentDictionary<Box, int> { [new()] = 1 }, "hash table"),
        ["ordered dictionary"] = (() => new OrderedDictionary<(int, Box), int> { [(1, new())] = 1 }, "hash table"),
        ["hashtable"] = (() => new Hashtable { [new Box()] = 1 }, "hash table"),
        ["immutable set"] = (() => ImmutableHashSet.Create(new Box()), "hash table"),
        ["builder"] = (() => ImmutableDictionary<Box, int>.Empty.Add(new(), 1).ToBuilder(), "hash table"),
        ["frozen set"] = (() => Enumerable.Range(0, 20).Select(_ => new Box()).ToFrozenSet(), "hash table"),
        ["lookup"] = (() => new[] { new Box() }.ToLookup(box => box), "hash table"),
    };

    private static readonly Dictionary<string, Func<Box[], ICollection<Box>>> Sets = new()
    {
        ["subclass"] = items => new BoxSet(items),
        ["EF Core"] = items => new ObservableHashSet<Box>(items, ReferenceEqualityComparer.Instance),
        ["read-only"] = items => new ReadOnlySet<Box>(items.ToHashSet()),
        ["cached keys"] = items => items.ToDictionary(item => item).Keys,
        ["read-only keys"] = items => items.ToDictionary(item => item).AsReadOnly().Keys,
        ["sorted"] = items => new SortedSet<Box>(items, Comparer<Box>.Create((a, b) => a.Number - b.Number)),
    };

    public static TheoryData<string> SharedNames => [.. SharedParts.Keys];

    public static TheoryData<string> ObstacleNames => [.. Obstacles.Keys];

    public static TheoryData<string> SetNames => [.. Sets.Keys];

    [Theory]
    [MemberData(nameof(SharedNames))]
    public void Copies_share_an_immutable_or_global_part(string name)
    {
        var original = new Box { Content = SharedParts[name]() };

        Box copy = Read(Hold(original));

        copy.ShouldNotBeSameAs(original);
        copy.Content.ShouldBeSameAs(original.Content);
    }

    [Fact]
    public void An_object_of_an_enumeration_class_that_is_no_member_is_copied()
    {
        var status = new Status("custom");
        Read(Hold(status)).ShouldNotBeSameAs(status);
    }

    [Fact]
    public void An_immutable_value_is_shared_and_null_is_held()
    {
        var money = new Money(5, "EUR");
        Read(Hold(money)).ShouldBeSameAs(money);
        Read(Hold<Box?>(null)).ShouldBeNull();
        Read(Hold(double.NaN)).ShouldBe(double.NaN);
    }

    [Fact]
    public void A_struct_keeps_its_immutable_parts_and_copies_the_others()
    {
        (ImmutableArray<Money> Prices, JsonElement Json, JsonNode Node, Box Box) original =
            ([new(5, "EUR")], JsonElement.Parse("[1]"), JsonNode.Parse("""{"a":[1]}""")!, new());
        ((int)original.Node["a"]![0]!).ShouldBe(1);

        var copy = Read(Hold(original));
        copy.Node["a"]![0] = 2;

        (copy.Prices == original.Prices).ShouldBeTrue();
        copy.Json.GetRawText().ShouldBe("[1]");
        copy.Box.ShouldNotBeSameAs(original.Box);
        original.Node.ToJsonString().ShouldBe("""{"a":[1]}""");
    }

    [Theory]
    [MemberData(nameof(ObstacleNames))]
    public void An_obstacle_is_named_with_its_member(string name)
    {
        var box = new Box { Next = new Box { Content = Obstacles[name].Create() } };

        string obstacle = Refuse(new List<Box> { box });

        obstacle.ShouldStartWith("Box.Next.Content holds ");
        obstacle.ShouldContain(Obstacles[name].Noun);
    }

    [Fact]
    public void An_event_and_a_service_are_obstacles_only_if_they_are_set()
    {
        var notifier = new Notifier();
        Read(Hold(notifier)).ShouldNotBeSameAs(notifier);

        notifier.PropertyChanged += (_, _) => { };
        Refuse(notifier).ShouldStartWith("Notifier.PropertyChanged holds a delegate");
        Refuse(new Notifier { Logger = new FakeLogger() }).ShouldStartWith("Notifier.Logger holds a service");
        Refuse(new Notifier { Counter = new Counter() }).ShouldStartWith("Notifier.Counter holds a service");
    }

    [Theory]
    [MemberData(nameof(SetNames))]
    public void A_copied_collection_finds_its_items_and_keeps_their_order(string name)
    {
        Box[] items = [.. Enumerable.Range(0, 50).Select(i => new Box { Number = i })];

        (Box[] copies, ICollection<Box> set) = Read(Hold((items, Sets[name](items))));

        set.ShouldBe(copies);
        copies.ShouldAllBe(copy => set.Contains(copy));
        copies.Intersect(items).ShouldBeEmpty();
    }

    [Fact]
    public void Any_hash_table_is_copied_if_its_keys_are_shared()
    {
        var box = new Box();
        var (byStatus, byName, lookup) = Read(Hold((
            new ConcurrentDictionary<Status, Box> { [Status.Paid] = box },
            new Hashtable { ["pine"] = box },
            new[] { box }.ToLookup(each => each.Number))));

        byStatus[Status.Paid].ShouldNotBeSameAs(box);
        byName["pine"].ShouldBeSameAs(byStatus[Status.Paid]);
        lookup[0].ShouldHaveSingleItem().ShouldBeSameAs(byName["pine"]);
    }

    [Fact]
    public void A_set_whose_items_have_become_equal_is_refused()
    {
        var changed = new Label { Text = "b" };
        HashSet<Label> labels = [new() { Text = "a" }, changed];
        changed.Text = "a";

        Refuse(labels).ShouldContain("equal");
    }

    [Fact]
    public void A_set_of_records_is_refused_only_if_their_hash_codes_would_never_end()
    {
        var inner = new Label { Next = new() };
        HashSet<Label> labels = [new() { Next = inner }];
        HashSet<Label> copy = Read(Hold(labels));
        copy.Contains(copy.Single()).ShouldBeTrue();

        inner.Next.Next = inner;

        Refuse(labels).ShouldContain("cycle of records");
    }

    [Fact]
    public void A_long_chain_needs_no_recursion()
    {
        const int Length = 100_000;
        Box? boxes = null;
        Link? links = null;
        for (int i = 0; i < Length; i++)
        {
            links = new Link(links, links);
            boxes = new Box { Next = boxes, Content = links };
        }

        int count = 0;
        for (Box? box = Read(Hold(boxes)); box is not null; box = box.Next) count++;

        count.ShouldBe(Length);
        Refuse(new Box { Next = boxes }, maxBytes: 10_000).ShouldContain("10000 bytes");
    }

    [Fact]
    public void A_value_above_the_limit_is_refused_before_it_is_copied()
    {
        var box = new Box { Content = new long[1_000_000] };
        long before = Allocations.OnThisThread();

        Refuse(box, maxBytes: 1000);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(1_000_000);
    }

    [Theory]
    [InlineData("objects")]
    [InlineData("strings")]
    [InlineData("immutable")]
    [InlineData("dictionary")]
    [InlineData("numbers")]
    public void The_size_is_within_a_factor_of_two_of_the_allocated_memory(string kind)
    {
        Create();
        long before = Allocations.OnThisThread();
        object value = Create();
        long allocated = Allocations.OnThisThread() - before;

        Hold(value).Size.ShouldBeInRange(allocated / 2, allocated * 2);

        object Create()
        {
            int[] ids = new int[100];
            if (kind is "numbers") return new decimal[1000];
            if (kind is "strings") return Array.ConvertAll(ids, _ => new Box { Content = new string('a', 200) });
            if (kind is "immutable") return ImmutableList.Create(Array.ConvertAll(ids, _ => new Money(5, new('a', 3))));
            if (kind is "objects") return Array.ConvertAll(ids, _ => new Box { Next = new Box() });

            Dictionary<Box, Guid> dictionary = new(ids.Length);
            foreach (int id in ids) dictionary[new Box { Number = id }] = Guid.Empty;
            return dictionary;
        }
    }

    [Fact]
    public void Copying_an_object_does_not_keep_its_assembly_loaded()
    {
        WeakReference type = CopyCollectible();
        for (int i = 0; i < 20 && type.IsAlive; i++)
        {
            GC.Collect();
            GC.WaitForPendingFinalizers();
        }

        type.IsAlive.ShouldBeFalse();
    }

    internal static L1Value<T> Hold<T>(T value)
    {
        L1Value<T>.TryHoldLocal(value, MaxBytes, out L1Value<T> held, out string? obstacle).ShouldBeTrue(obstacle);
        return held;
    }

    internal static T Read<T>(L1Value<T> held)
    {
        held.TryRead(out T copy).ShouldBeTrue();
        return copy;
    }

    private static string Refuse<T>(T value, long maxBytes = MaxBytes)
    {
        L1Value<T>.TryHoldLocal(value, maxBytes, out _, out string? obstacle).ShouldBeFalse();
        return obstacle.ShouldNotBeNull();
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference CopyCollectible()
    {
        TypeBuilder builder = AssemblyBuilder.DefineDynamicAssembly(new("Plugin"), AssemblyBuilderAccess.RunAndCollect)
            .DefineDynamicModule("Plugin").DefineType("Entity", TypeAttributes.Public);
        builder.DefineField("Content", typeof(object), FieldAttributes.Public);
        Type type = builder.CreateType();
        Read(Hold(Activator.CreateInstance(type))).ShouldBeOfType(type);
        return new WeakReference(type);
    }

    private static ObservableCollection<int> CreateSubscribedCollection()
    {
        ObservableCollection<int> numbers = [];
        numbers.CollectionChanged += (_, _) => { };
        return numbers;
    }

    internal interface ICounter
    {
        int Increment();
    }

    internal sealed record Money(decimal Amount, string Currency);

    internal sealed record Link(Link? Left, Link? Right);

    internal sealed record Label
    {
        public string Text { get; set; } = "";

        public Label? Next { get; set; }
    }

    internal sealed class Box
    {
        public int Number { get; set; }

        public Box? Next { get; set; }

        public object? Content { get; set; }
    }

    internal sealed class BoxSet(Box[] items) : HashSet<Box>(items);

    internal sealed class Tier
    {
        public int Rank { get; set; }
    }

    internal class Status(string name)
    {
        public static Status Open = new("open");

        public static Status Paid { get; } = new("paid");

        public static Status Lost { get; } = new LostStatus();

        public string Name { get; private set; } = name;

        private sealed class LostStatus() : Status("lost");
    }

    internal sealed class Counter : ICounter
    {
        private int _count;

        public int Increment() => ++_count;
    }

    internal sealed class Notifier : INotifyPropertyChanged
    {
        public event PropertyChangedEventHandler? PropertyChanged;

        public ILogger? Logger { get; init; }

        public ICounter? Counter { get; init; }

        public string Name =>
            throw new InvalidOperationException($"A getter has run, with {PropertyChanged?.Method.Name}.");
    }
}
