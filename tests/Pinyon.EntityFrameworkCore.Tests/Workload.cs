using System.Collections.Concurrent;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>The queries and changes of <see cref="FreshnessTests"/>. Each one takes an ID from 1 to 3.</summary>
internal static class Workload
{
    private static readonly ConcurrentDictionary<string, Func<ShopContext, int, int>> CompiledByProvider = [];

    public static Dictionary<string, Func<ShopContext, int, object?>> Queries { get; } = new(ListWorkload.Queries)
    {
        ["find"] = (db, id) => db.Categories.Find(id)?.Rank,
        ["asynchronous"] = (db, _) => db.Labels.SumAsync(label => label.Color).GetAwaiter().GetResult(),
        ["owned"] = (db, id) => db.Products.Find(id) is { } p ? (p.Size.Width, p.Box.Width, p.Photos.Count) : null,
        ["constant key"] = (db, _) => db.Products.Where(p => p.Id == 2).Sum(p => p.Cents),
        ["either key"] = (db, id) => db.Products.Where(p => p.Id == id || p.Id == id + 1).Sum(p => p.Cents),
        ["other keys"] = (db, id) => db.Products.Where(p => p.Id != id).Sum(p => p.Cents),
        ["key list"] = (db, id) => db.Products.Where(p => new[] { id, 1 }.Contains(p.Id)).Sum(p => p.Cents),
        ["self join"] = (db, id) =>
            (from p in db.Products from other in db.Products where p.Id == id select other.Cents).Sum(),
        ["subquery"] = (db, id) =>
            db.Products.Where(p => p.Id == id).Sum(p => db.Products.Count(other => other.Cents > p.Cents)),
        ["key after limit"] = (db, id) =>
            db.Products.OrderBy(p => p.Cents).ThenBy(p => p.Id).Take(1).Any(p => p.Id == id),
        ["include"] = (db, id) =>
            db.Categories.Include(c => c.Products).SingleOrDefault(c => c.Id == id)?.Products.Count,
        ["split"] = (db, id) => db.Products.Include(p => p.Labels).Include(p => p.Reviews).AsSplitQuery()
            .SingleOrDefault(p => p.Id == id) is { } p ? (p.Labels.Sum(each => each.Color + 1), p.Reviews.Count) : null,
        ["compiled"] = (db, id) => CompiledByProvider.GetOrAdd(db.Database.ProviderName!, CompilePriceQuery)(db, id),
        ["lazy"] = (db, id) => db.Products.Find(id)?.Category?.Rank,
        ["query filter"] = (db, id) => db.Reviews.Count(review => review.ProductId == id),
        ["generated key"] = (db, id) => db.Reviews.IgnoreQueryFilters().Any(review => review.Id == id),
        ["all reviews"] = (db, _) => db.Reviews.IgnoreQueryFilters().Count(),
        ["table per hierarchy"] = (db, id) => db.Products.OfType<Book>().Any(book => book.Id == id),
        ["table per type"] = (db, id) => (db.Payments.Find(id) as CardPayment)?.Number,
        ["table per concrete type"] = (db, id) => db.Shipments.Find(id)?.Grams,
        ["GUID key"] = (db, id) => db.Labels.Find(Label.IdOf(id))?.Color,
        ["text key"] = (db, id) => db.Coupons.Find($"c{id} ")?.Cents,
        ["composite key"] = (db, id) => db.Stocks.Find(1, id)?.Count,
        ["moving key"] = (db, id) => db.Stocks.Find(2, id)?.Count,
        ["converted key"] = (db, id) => db.Stocks.Where(s => s.Store == 1 && s.Item == id).Sum(s => s.Count),
        ["partial key"] = (db, _) => db.Stocks.Where(stock => stock.Store == 1).Sum(stock => stock.Count),
        ["view"] = (db, id) => db.Prices.Find(id)?.Cents,
        ["joined view"] = (db, id) => db.Categories.Where(c => c.Id == id).Sum(c => db.Prices.Sum(row => row.Cents)),
        ["function"] = (db, id) =>
            db.Database.IsSqlite() ? 0 : db.Categories.Where(c => c.Id == id).Sum(c => ShopContext.CountReviews(c.Id)),
        ["raw"] = (db, _) => db.Database.SqlQuery<int>($"""SELECT "Cents" FROM "Products" """).AsEnumerable().Sum(),
        ["composed raw"] = (db, id) => db.Categories
            .FromSql($"""SELECT "Id", "Cents" AS "Rank" FROM "Products" """).Where(c => c.Id == id).Sum(c => c.Rank),
        ["many rows"] = (db, id) => id > 1 ? 0 : Enumerable.Range(-300, 304).Chunk(100)
            .Sum(keys => db.Categories.Where(c => keys.Contains(c.Id)).Sum(c => c.Rank)),
    };

    /// <summary>Changes that take an ID and a random number. The caller saves the context afterwards.</summary>
    public static Dictionary<string, Action<ShopContext, int, int>> Changes { get; } = new(ListWorkload.Changes)
    {
        ["price"] = (db, id, n) => GetProduct(db, id, n).Cents = n,
        ["rank"] = (db, id, n) => GetCategory(db, id).Rank = n,
        ["move"] = (db, id, n) => GetProduct(db, id, n).Category = GetCategory(db, 1 + (n % 3)),
        ["owned"] = (db, id, n) => GetProduct(db, id, n).Size = new() { Width = n },
        ["JSON"] = (db, id, n) => GetProduct(db, id, n).Box.Width = n,
        ["owned collection"] = (db, id, n) => GetProduct(db, id, n).Photos.Add(new()),
        ["review"] = (db, id, n) => GetProduct(db, id, n).Reviews.Add(new()),
        ["reviews"] = (db, _, n) => Array.ForEach([1, 2, 3], id => GetProduct(db, id, n).Reviews.Add(new())),
        ["link"] = (db, id, n) => ToggleLabel(db, id, db.Labels.Find(Label.IdOf(1 + (n % 3)))!),
        ["detached"] = (db, id, n) => db.Update(new Label { Id = Label.IdOf(id), Color = n }),
        ["coupon"] = (db, id, n) => GetOrAdd(db, new Coupon { Id = $"c{id}" }, $"c{id}").Cents = n,
        ["stock"] = (db, id, n) => GetOrAdd(db, new Stock { Store = 1, Item = id }, 1, id).Count = n,
        ["payment"] = (db, id, n) => GetOrAdd(db, new CardPayment { Id = id }, id).Number = n,
        ["parcel"] = (db, id, n) => GetOrAdd(db, new Parcel { Id = id }, id).Grams = n,
        ["trigger"] = (db, _, _) => db.Add(new Delivery()),
        ["delete"] = (db, id, _) => db.RemoveRange(db.Products.Where(p => p.Id == id)),
        ["cascade"] = (db, id, _) => db.RemoveRange(db.Categories.Where(c => c.Id == id)),
        ["many rows"] = (db, _, n) => Enumerable.Range(-(n % 120), 124).ToList()
            .ForEach(id => GetOrAdd(db, new Stock { Store = 1, Item = id }, 1, id).Count = n),
        ["update by key"] = (db, id, n) =>
            db.Products.Where(p => p.Id == id).ExecuteUpdate(set => set.SetProperty(p => p.Cents, n)),
        ["asynchronous update"] = (db, _, n) =>
            db.Labels.ExecuteUpdateAsync(set => set.SetProperty(label => label.Color, n)).GetAwaiter().GetResult(),
        ["update by join"] = (db, id, n) => (db.Database.IsMySql() // That provider writes an invalid join.
                ? db.Products.Where(p => db.Categories.Any(c => c.Id == p.CategoryId && c.Id == id && c.Rank >= 0))
                : db.Products.Where(p => p.Category!.Id == id && p.Category.Rank >= 0))
            .ExecuteUpdate(set => set.SetProperty(p => p.Cents, n)),
        ["update of a key"] = (db, _, _) => MoveStock(db),
        ["delete by key"] = (db, id, _) => db.Categories.Where(c => c.Id == id).ExecuteDelete(),
        ["delete by value"] = (db, _, n) => db.Stocks.Where(stock => stock.Count < n).ExecuteDelete(),
        ["raw"] = (db, _, n) => db.Database.ExecuteSql($"""UPDATE "Labels" SET "Color" = {n}"""),
        ["raw query"] = (db, _, n) => db.Database.SqlQueryRaw<int>(Recolor(db, "\"Color\""), n).Load(),
        ["asynchronous raw query"] = (db, _, n) =>
            db.Labels.FromSqlRaw(Recolor(db, "*"), n).LoadAsync().GetAwaiter().GetResult(),
    };

    private static Func<ShopContext, int, int> CompilePriceQuery(string provider) =>
        EF.CompileQuery((ShopContext db, int id) => db.Products.Where(p => p.Id == id).Sum(p => p.Cents));

    private static string Recolor(ShopContext db, string columns) => """UPDATE "Labels" SET "Color" = {0}"""
        + (db.Database.IsMySql() ? $"; SELECT {columns} FROM Labels" : $" RETURNING {columns}");

    private static T GetOrAdd<T>(ShopContext db, T created, params object[] key)
        where T : class => db.Find<T>(key) ?? db.Add(created).Entity;

    private static Category GetCategory(ShopContext db, int id) => GetOrAdd(db, new Category { Id = id }, id);

    private static Product GetProduct(ShopContext db, int id, int random)
    {
        Product created = random % 2 == 0 ? new Book() : new Product();
        created.Id = id;
        created.CategoryId = GetCategory(db, id).Id;
        return GetOrAdd(db, created, id);
    }

    private static void MoveStock(ShopContext db)
    {
        int item = db.Stocks.Where(stock => stock.Store == 2).Max(stock => stock.Item);
        db.Stocks.Where(stock => stock.Store == 2 && stock.Item == item)
            .ExecuteUpdate(set => set.SetProperty(stock => stock.Item, 1 + (item % 3)));
    }

    private static void ToggleLabel(ShopContext db, int id, Label label)
    {
        List<Label>? labels = db.Products.Include(p => p.Labels).SingleOrDefault(p => p.Id == id)?.Labels;
        if (labels?.Remove(label) is false) labels.Add(label);
    }
}
