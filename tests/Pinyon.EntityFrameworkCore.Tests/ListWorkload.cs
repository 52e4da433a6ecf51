namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>
/// The part of <see cref="Workload"/> that depends on values and joined rows, with shapes that must not be mistaken
/// for those. Each query and change takes an ID from 1 to 3.
/// </summary>
internal static class ListWorkload
{
    public static Dictionary<string, Func<ShopContext, int, object?>> Queries { get; } = new()
    {
        ["list"] = (db, id) => Show(Shelf(db, id)),
        ["filtered list"] = (db, id) => Show(Shelf(db, id).Where(o => o.Cents > 500)),
        ["top of a list"] = (db, id) => Show(Shelf(db, id).Take(1)),
        ["start of a list"] = (db, id) => Shelf(db, id).AsEnumerable().FirstOrDefault(),
        ["second page"] = (db, id) => Show(Shelf(db, id).Skip(1).Take(1)),
        ["filter after limit"] = (db, id) => Show(Shelf(db, id).Take(2).Where(o => o.Cents > 300)),
        ["list without keys"] = (db, id) => Show(Shelf(db, id).Select(o => o.Cents)),
        ["sum of a list"] = (db, id) => Shelf(db, id).Sum(o => o.Cents),
        ["groups of a list"] = (db, id) =>
            Show(Shelf(db, id).GroupBy(o => o.BrandId).OrderBy(g => g.Key).Select(g => new { g.Key, N = g.Count() })),
        ["final groups"] = (db, id) => Show(db.Offers.Where(o => o.Shelf == id).GroupBy(o => o.BrandId)
            .AsEnumerable().Select(group => Show(group.OrderBy(o => o.Id)))),
        ["two lists"] = (db, id) => Show(Sort(db.Offers.Where(o => new[] { id, id + 1 }.Contains(o.Shelf)))),
        ["array of values"] = (db, id) => Show(OnShelves(db, [id, 1])),
        ["other lists"] = (db, id) => Show(Sort(db.Offers.Where(o => !new[] { id, 7 }.Contains(o.Shelf)))),
        ["list by GUID"] = (db, id) => Show(Sort(db.Offers.Where(o => o.LabelId == Label.IdOf(id)))),
        ["slug"] = (db, id) => BySlug(db, id).Select(b => new { b.Id, b.Rank }).SingleOrDefault(),
        ["filtered slug"] = (db, id) => BySlug(db, id).SingleOrDefault(b => b.Rank > 500)?.Id,
        ["filtered index"] = (db, id) =>
            Show(db.Brands.Where(b => b.Code == "c" + id).OrderBy(b => b.Id).Select(b => b.Id)),
        ["any match"] = (db, id) => BySlugWithoutIndex(db, id).FirstOrDefault(b => b.Rank < 700)?.Id,
        ["any match without its key"] = (db, id) => BySlugWithoutIndex(db, id).Select(b => b.Rank).FirstOrDefault(),
        ["any match with children"] = (db, id) =>
            Show([BySlugWithoutIndex(db, id).Include(b => b.Offers).FirstOrDefault()]),
        ["any match with its parent"] = (db, id) => db.Offers.Where(o => o.Id + 1 == id)
            .Select(o => new { o.Id, o.Cents, o.BrandId, o.Brand.Rank }).FirstOrDefault(),
        ["any match by its parent"] = (db, id) =>
            db.Offers.FirstOrDefault(o => o.Id + 1 == 2 * id && o.Brand.Rank < 500),
        ["any match by its children"] = (db, id) =>
            BySlugWithoutIndex(db, id).FirstOrDefault(b => b.Offers.Any(o => o.Cents > 500))?.Id,
        ["any match of each parent"] = (db, id) => Show(db.Brands.OrderBy(b => b.Id).Select(b => new
        {
            b.Id,
            Offer = db.Offers.FirstOrDefault(o => o.Id == b.Id && o.Cents > 200 * id),
        })),
        ["any match beyond each parent"] = (db, id) => db.Database.IsNpgsql()
            ? Show(db.Brands.OrderBy(b => b.Id).Select(b => new
            {
                b.Id,
                Offer = db.Offers.FirstOrDefault(o => o.Id - b.Id == id && o.Cents > b.Rank),
            }))
            : null,
        ["first match"] = (db, id) => Sort(db.Offers.Where(o => o.Cents > 200 * id)).FirstOrDefault(),
        ["children"] = (db, id) => Show(BySlug(db, id).Include(b => b.Followers)
            .Include(b => b.Offers).ThenInclude(o => o.Label)),
        ["split children"] = (db, id) =>
            Show(BySlug(db, id).Include(b => b.Followers).Include(b => b.Offers).AsSplitQuery()),
        ["filtered children"] = (db, id) => Show(BySlug(db, id).Include(b => b.Offers.Where(o => o.Cents > 500))),
        ["first child"] = (db, id) =>
            Show(BySlug(db, id).Include(b => b.Offers.OrderBy(o => o.Cents).ThenBy(o => o.Id).Take(1))),
        ["children of a page"] = (db, id) => Show(Ranked(db).Skip(id - 1).Take(1).Include(b => b.Offers)),
        ["page of children"] = (db, id) => Show(db.Brands
            .SelectMany(b => b.Offers.DefaultIfEmpty(), (b, o) => new { b.Id, Offer = (int?)o!.Id })
            .OrderBy(row => row.Id).Skip(2 * id).Take(1).AsEnumerable().Select(row => row.Id)),
        ["parents"] = (db, id) => Show(Shelf(db, id).Select(o => new { o.Id, o.BrandId, o.Brand.Rank })),
        ["filtering parents"] = (db, id) => Show(Shelf(db, id).Include(o => o.Brand).Where(o => o.Brand.Rank > 500)),
        ["ranking parents"] = (db, id) =>
            Show(Shelf(db, id).Include(o => o.Brand).OrderBy(o => o.Brand.Rank).ThenBy(o => o.Id).Take(1)),
        ["filtering children"] = (db, id) => Show(db.Brands
            .SelectMany(b => b.Offers.Where(o => o.Shelf == id), (b, o) => new { b.Id, Offer = o.Id })
            .OrderBy(row => row.Offer)),
        ["missing children"] = (db, id) => Show(db.Brands
            .LeftJoin(db.Offers.Where(o => o.Shelf == id), b => b.Id, o => o.BrandId, (b, o) => new { b.Id, Offer = o })
            .Where(row => row.Offer == null).OrderBy(row => row.Id)),
        ["count by key part"] = (db, id) => db.Followers.Count(f => f.BrandId == id),
        ["counted children"] = (db, id) => Show(BySlug(db, id).Select(b => new { b.Id, b.Followers.Count })),
        ["summed children"] = (db, id) =>
            Show(BySlug(db, id).Select(b => new { b.Id, Sum = b.Offers.Sum(o => o.Cents) })),
        ["ranking count"] = (db, id) => Show(db.Brands.Select(b => new { b.Id, b.Followers.Count })
            .OrderByDescending(row => row.Count).ThenBy(row => row.Id).Take(id)),
        ["filtering count"] = (db, id) => Show(db.Brands.Select(b => new { b.Id, b.Followers.Count })
            .OrderBy(row => row.Id).Take(3).Where(row => row.Count >= id)),
        ["keywords"] = (db, id) => Show(db.Keywords.Where(k => k.ProductId == id).OrderBy(k => k.Name)),
        ["key with text"] = (db, id) => db.Keywords.Find(id, "k1"),
        ["joined keywords"] = (db, id) => db.Products.Include(p => p.Keywords).SingleOrDefault(p => p.Id == id)
            ?.Keywords.Sum(k => k.Weight),
        ["text part"] = (db, id) => Show(db.Keywords.Where(k => k.Name == "k" + id).OrderBy(k => k.ProductId)),
        ["keywords by weight"] = (db, id) =>
            Show(db.Keywords.Where(k => k.Weight == id).OrderBy(k => k.ProductId).ThenBy(k => k.Name)),
        ["captions"] = (db, id) => db.Captions.Count(c => c.LabelId == Label.IdOf(id)),
        ["captions by line"] = (db, id) => db.Captions.Count(c => c.Line == id && c.Language == "l0"),
    };

    /// <summary>Changes that take an ID and a random number. The caller saves the context afterwards.</summary>
    public static Dictionary<string, Action<ShopContext, int, int>> Changes { get; } = new()
    {
        ["offer"] = (db, id, n) => GetOffer(db, id, n).Cents = n,
        ["shelf"] = (db, id, n) => GetOffer(db, id, n).Shelf = 1 + (n / 2 % 3),
        ["brand of an offer"] = (db, id, n) => GetOffer(db, id, n).BrandId = 1 + (n / 2 % 3),
        ["label of an offer"] = (db, id, n) => GetOffer(db, id, n).LabelId = Label.IdOf(1 + (n / 2 % 3)),
        ["stub"] = (db, id, n) => FindStub(db, id, n)?.Cents = n,
        ["deleted stub"] = (db, id, n) => db.RemoveRange(FindStub(db, id, n) is { } stub ? [stub] : []),
        ["moved row"] = (db, id, n) =>
        {
            Offer outdated = GetOffer(db, id, n);
            db.Offers.Where(o => o.Id == outdated.Id).ExecuteUpdate(set => set.SetProperty(o => o.Shelf, id));
            outdated.Cents = n;
        },
        ["update of listed keys"] = (db, id, n) => db.Offers.Where(o => new[] { id, id + 3 }.Contains(o.Id))
            .ExecuteUpdate(set => set.SetProperty(o => o.Cents, o => (o.Cents + n) % 1000)),
        ["rank of a brand"] = (db, id, n) => db.Brands.Find(id)!.Rank = n,
        ["slug"] = (db, id, n) => db.Brands.Find(id)!.Slug = BySlug(db, 1 + (n % 3)).Any() ? null : $"s{1 + (n % 3)}",
        ["code"] = (db, id, n) => db.Brands.Find(id)!.Code = $"c{1 + (n % 3)}",
        ["color"] = (db, id, n) => db.Labels.Find(Label.IdOf(id))!.Color = n,
        ["follower"] = (db, id, n) => _ = db.Followers.Find(id, n % 3) is { } follower
            ? db.Remove(follower)
            : db.Add(new Follower { BrandId = id, Person = n % 3 }),
        ["keyword"] = (db, id, n) => GetKeyword(db, id, n)?.Weight = 1 + (n % 3),
        ["keywords"] = (db, _, n) => Array.ForEach([1, 2, 3], id => GetKeyword(db, id, n)?.Weight = 1 + (n % 3)),
        ["deleted keyword"] = (db, id, _) =>
            db.RemoveRange(db.Keywords.Where(k => k.ProductId == id).OrderBy(k => k.Name).Take(1)),
        ["update by key part"] = (db, id, n) =>
            db.Keywords.Where(k => k.ProductId == id).ExecuteUpdate(set => set.SetProperty(k => k.Weight, 1 + (n % 3))),
        ["delete by text part"] = (db, id, _) => db.Keywords.Where(k => k.Name == "k" + id).ExecuteDelete(),
        ["moved keywords"] = (db, id, n) =>
        {
            // MySQL allows no subquery on the table that a statement updates.
            if (db.Keywords.Any(k => k.ProductId == 1 + (n % 3))) return;
            db.Keywords.Where(k => k.ProductId == id && db.Products.Any(p => p.Id == 1 + (n % 3)))
                .ExecuteUpdate(set => set.SetProperty(k => k.ProductId, 1 + (n % 3)));
        },
        ["caption"] = (db, id, n) => _ = db.Captions.Find($"l{n % 2}", Label.IdOf(id), 1 + (n % 3)) is { } caption
            ? db.Remove(caption)
            : db.Add(new Caption { Language = $"l{n % 2}", LabelId = Label.IdOf(id), Line = 1 + (n % 3) }),
    };

    /// <summary>Returns a random change for PostgreSQL.</summary>
    public static string CreateSql(Random random)
    {
        (int offer, int id, int n) = (random.Next(1, 9), random.Next(1, 4), random.Next(1000));
        return random.Next(14) switch
        {
            0 => $"""UPDATE "Offers" SET "Cents" = {n} WHERE "Id" = {offer}""",
            1 => $"""UPDATE "Offers" SET "Shelf" = {id} WHERE "Id" = {offer}""",
            2 => $"""UPDATE "Offers" SET "BrandId" = {id} WHERE "Id" = {offer}""",
            3 => $"""UPDATE "Offers" SET "LabelId" = '{Label.IdOf(id)}' WHERE "Shelf" = {1 + (n % 3)}""",
            4 => $"""DELETE FROM "Offers" WHERE "Id" = {offer}""",
            5 => $"""
                INSERT INTO "Offers" ("Id", "Cents", "Shelf", "SaleEnds", "BrandId", "LabelId")
                VALUES ({offer}, {n}, {id}, now(), {1 + (n % 3)}, '{Label.IdOf(id)}') ON CONFLICT DO NOTHING
                """,
            6 => $"""INSERT INTO "Followers" VALUES ({id}, {n % 3}) ON CONFLICT DO NOTHING""",
            7 => $"""DELETE FROM "Followers" WHERE "Person" = {n % 3}""",
            8 or 9 => $"""
                INSERT INTO "Keywords" ("ProductId", "Name", "Weight") VALUES ({id}, 'k{n % 2}', {1 + (n % 3)})
                ON CONFLICT ("ProductId", "Name") DO UPDATE SET "Weight" = excluded."Weight"
                """,
            10 => $"""DELETE FROM "Keywords" WHERE "Weight" = {id}""",
            11 => $"""
                UPDATE "Keywords" SET "ProductId" = {id} WHERE "ProductId" = {1 + (n % 3)}
                AND "Name" NOT IN (SELECT "Name" FROM "Keywords" WHERE "ProductId" = {id})
                """,
            12 => $"""
                INSERT INTO "Captions" ("Language", "LabelId", "Line")
                VALUES ('l{n % 2}', '{Label.IdOf(id)}', {1 + (n % 3)}) ON CONFLICT DO NOTHING
                """,
            _ => $"""
                UPDATE "Brands" SET "Slug" = NULL WHERE "Slug" = 's{id}';
                UPDATE "Brands" SET "Slug" = 's{id}', "Rank" = {n} WHERE "Id" = {1 + (n % 3)}
                """,
        };
    }

    /// <summary>Checks that the first instance's cached result of each query equals a fresh one.</summary>
    public static async Task ShouldBeFreshAsync(Shop shop, string step)
    {
        foreach ((string name, Func<ShopContext, int, object?> query) in Queries)
        {
            for (int id = 1; id <= 3; id++)
            {
                await using ShopContext direct = shop.Open();
                string cached = await shop.ReadAsync($"{name}:{id}", db => $"{query(db, id)}");
                cached.ShouldBe($"{query(direct, id)}", $"{name} {id} after {step}");
            }
        }

        // Several rows match this query, and the database may return any of them.
        for (int id = 1; id <= 3; id++)
        {
            await using ShopContext direct = shop.Open();
            string cached = await shop.ReadAsync($"any:{id}", db => $"{Expensive(db, id).FirstOrDefault()}");
            string[] matches = [.. Expensive(direct, id).AsEnumerable().Select(offer => $"{offer}").DefaultIfEmpty("")];
            matches.ShouldContain(cached, $"any expensive offer {id} after {step}");
        }
    }

    private static IQueryable<Offer> Sort(IQueryable<Offer> offers) => offers.OrderBy(o => o.Cents).ThenBy(o => o.Id);

    private static IQueryable<Offer> Expensive(ShopContext db, int id) => db.Offers.Where(o => o.Cents > 300 * id);

    private static IQueryable<Offer> Shelf(ShopContext db, int id) => Sort(db.Offers.Where(o => o.Shelf == id));

    // Changes the list of values while the query is enumerated.
    private static IEnumerable<Offer> OnShelves(ShopContext db, List<int> ids) =>
        Sort(db.Offers.Where(o => ids.Contains(o.Shelf))).AsEnumerable().Select(offer =>
        {
            ids.Clear();
            return offer;
        });

    private static IQueryable<Brand> BySlug(ShopContext db, int id)
    {
        string slug = $"s{id}";
        return db.Brands.Where(b => b.Slug == slug);
    }

    // At most one row matches, but no index says so.
    private static IQueryable<Brand> BySlugWithoutIndex(ShopContext db, int id) =>
        db.Brands.Where(b => b.Slug + "!" == $"s{id}!");

    private static IQueryable<Brand> Ranked(ShopContext db) => db.Brands.OrderBy(b => b.Rank).ThenBy(b => b.Id);

    private static string Show<T>(IEnumerable<T> rows) => string.Join(' ', rows.Select(row => row is Brand brand
        ? $"{brand.Id}:{brand.Followers.Count}:{Show(brand.Offers.OrderBy(o => o.Id))}"
        : $"{row}"));

    private static Offer GetOffer(ShopContext db, int id, int random)
    {
        int key = (2 * id) - (random % 2);
        return db.Offers.Find(key) ?? db.Add(Offer.Create(key)).Entity;
    }

    // Returns null if the product has been deleted.
    private static Keyword? GetKeyword(ShopContext db, int id, int random)
    {
        if (!db.Products.Any(p => p.Id == id)) return null;

        string name = $"k{1 + (random % 2)}";
        return db.Keywords.Find(id, name) ?? db.Add(new Keyword { ProductId = id, Name = name }).Entity;
    }

    // Returns an entity that knows nothing but its key.
    private static Offer? FindStub(ShopContext db, int id, int random)
    {
        int key = (2 * id) - (random % 2);
        return db.Offers.Any(o => o.Id == key) ? db.Attach(new Offer { Id = key }).Entity : null;
    }
}
