using System.Text;
using Microsoft.EntityFrameworkCore;

namespace Shop;

/// <summary>Fills an empty database with 1,000 products, whose pages have 1 to 200 KB.</summary>
internal static class SampleData
{
    public const int CategoryCount = 20;

    private const int ProductCount = 1000;

    private static readonly string[] Words =
        ["pine", "cedar", "roasted", "salted", "wild", "mountain", "harvest", "cone", "seed", "oil", "honey", "fresh"];

    public static void Create(IDbContextFactory<ShopDatabase> databases)
    {
        using ShopDatabase database = databases.CreateDbContext();
        _ = database.Model; // Building the model is slow, and needs no lock.

        // Instances that start together take turns. A real shop would migrate its database before a deployment.
        using var turn = new Mutex(initiallyOwned: false, @"Global\pinyon-shop-sample");
        try
        {
            turn.WaitOne();
        }
        catch (AbandonedMutexException)
        {
            // Another instance was killed during its turn, which is now this one's.
        }

        try
        {
            database.Database.EnsureCreated();
            if (database.Products.Any()) return;

            var random = new Random(1);
            database.Products.AddRange(Enumerable.Range(1, ProductCount).Select(id => NewProduct(id, random)));
            database.SaveChanges();
        }
        finally
        {
            turn.ReleaseMutex();
        }
    }

    private static Product NewProduct(int id, Random random)
    {
        double length = 1024 * Math.Pow(200, random.NextDouble());
        var description = new StringBuilder();
        while (description.Length < length)
        {
            description.Append(Words[random.Next(Words.Length)]).Append(' ');
        }

        return new Product
        {
            Id = id,
            Category = 1 + ((id - 1) % CategoryCount),
            Name = $"Pine nuts no. {id}",
            Description = description.ToString(),
            Cents = 450,
        };
    }
}
