using System.Collections.Frozen;
using Pinyon.EntityFrameworkCore.Entities;

namespace Pinyon.EntityFrameworkCore.Tests;

[Collection(typeof(RunsAlone))]
public sealed class EntityFinderTests
{
    private readonly EntityFinder _finder = new(FrozenSet.Create(typeof(Brand), typeof(Offer)));

    [Fact]
    public void The_search_of_a_list_without_entities_allocates_nothing_for_its_items()
    {
        List<Order> orders = [.. Enumerable.Range(0, 1000).Select(_ => new Order(new Part(), [new(), new()]))];
        _finder.Find(orders).ShouldBeEmpty();

        long before = Allocations.OnThisThread();
        _ = _finder.Find(orders);

        (Allocations.OnThisThread() - before).ShouldBeLessThan(1000);
    }

    [Fact]
    public void Each_reachable_entity_is_found_once_in_random_graphs_with_cycles_and_subclasses()
    {
        for (int seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            List<Line> lines = [new()];
            HashSet<object> entities = [];
            for (int step = random.Next(60); step > 0; step--) Grow(lines[random.Next(lines.Count)], random);

            _finder.Find(lines[0]).Select(each => each.Entity).ShouldBe(entities, ignoreOrder: true, $"seed {seed}");

            void Grow(Line line, Random choices)
            {
                switch (choices.Next(6))
                {
                    case 0:
                        line.Parts.Add(new BrandedPart { Brand = NextBrand() });
                        break;
                    case 1:
                        line.Parts.AddRange(Enumerable.Range(0, 20).Select(_ => new Part()));
                        break;
                    case 2:
                        line.Parts.Add(new Part { Note = (choices.Next(), NextBrand()) });
                        break;
                    case 3:
                        line.Parts.Add(new Part { Note = lines[choices.Next(lines.Count)] });
                        break;
                    case 4:
                        lines.Add(new Line());
                        line.Related[line.Related.Count] = lines[^1];
                        break;
                    default:
                        line.Related[line.Related.Count] = lines[choices.Next(lines.Count)];
                        break;
                }
            }

            Brand NextBrand()
            {
                if (random.Next(3) == 0 && entities.OfType<Brand>().FirstOrDefault() is { } shared) return shared;

                var brand = new Brand();
                brand.Offers.Add(new Offer { Brand = brand });
                entities.UnionWith([brand, brand.Offers[0]]);
                return brand;
            }
        }
    }

    private class Part
    {
        public object? Note { get; init; }
    }

    private sealed class BrandedPart : Part
    {
        public Brand? Brand { get; init; }
    }

    private sealed record Order(Part Main, List<Part> Others);

    private sealed class Line
    {
        public List<Part> Parts { get; } = [];

        public Dictionary<int, Line> Related => field ??= [];
    }
}
