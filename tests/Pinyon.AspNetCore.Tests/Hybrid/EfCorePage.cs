using System.Data.Common;
using System.Runtime.CompilerServices;
using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>The types of docs/dotnet/efcore.md.</summary>
internal static class EfCorePage
{
    public interface ICacheTagged
    {
        string[] GetCacheTags();
    }

    public sealed class Category : ICacheTagged
    {
        public int Id { get; set; }
        public string Name { get; set; } = "";
        public string[] GetCacheTags() => [$"category:{Id}"];
    }

    public sealed class Product : ICacheTagged
    {
        public int Id { get; set; }
        public string Name { get; set; } = "";
        public int CategoryId { get; set; }
        public Category Category { get; set; } = null!;
        public string[] GetCacheTags() => [$"product:{Id}", $"products-in:{CategoryId}"];
    }

    public sealed class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
    {
        public DbSet<Product> Products => Set<Product>();
    }

    public sealed record ProductView(string Name, int CategoryId, string CategoryName);

    public sealed class Catalog(PinyonHybridCache cache, IDbContextFactory<ShopContext> contexts)
    {
        public ValueTask<ProductView?> GetProductAsync(int id) =>
            cache.GetOrCreateAsync($"product:{id}", async (entry, token) =>
            {
                await using ShopContext db = await contexts.CreateDbContextAsync(token);
                ProductView? view = await db.Products.Where(product => product.Id == id)
                    .Select(product => new ProductView(product.Name, product.CategoryId, product.Category.Name))
                    .SingleOrDefaultAsync(token);
                if (view is not null) entry.Tags = [$"category:{view.CategoryId}"];
                return view;
            }, tags: [$"product:{id}"]);

        public ValueTask<int> CountProductsAsync(int categoryId) =>
            cache.GetOrCreateAsync($"count:{categoryId}", async token =>
            {
                await using ShopContext db = await contexts.CreateDbContextAsync(token);
                return await db.Products.CountAsync(product => product.CategoryId == categoryId, token);
            }, tags: [$"products-in:{categoryId}"]);
    }

    public sealed class CacheInvalidator(HybridCache cache, ILogger<CacheInvalidator> logger)
        : ISaveChangesInterceptor, IDbTransactionInterceptor
    {
        // The tables are weak, so a failed save or a rollback needs no cleanup.
        private readonly ConditionalWeakTable<DbContext, List<ICacheTagged>> _saving = [];
        private readonly ConditionalWeakTable<DbTransaction, HashSet<string>> _uncommitted = [];

        // 1. Before the save, record the changed entities and their original values.
        public InterceptionResult<int> SavingChanges(DbContextEventData eventData, InterceptionResult<int> result)
        {
            List<ICacheTagged> changed = [];
            foreach (var entry in eventData.Context!.ChangeTracker.Entries<ICacheTagged>())
            {
                if (entry.State is EntityState.Unchanged) continue;
                changed.Add(entry.Entity);
                if (entry.State is not EntityState.Added) changed.Add((ICacheTagged)entry.OriginalValues.ToObject());
            }

            _saving.AddOrUpdate(eventData.Context, changed);
            return result;
        }

        // 2. After the save, generated keys are known. Remove the tags, unless a transaction is still open.
        public async ValueTask<int> SavedChangesAsync(
            SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default)
        {
            if (!_saving.Remove(eventData.Context!, out var changed)) return result;

            HashSet<string> tags = [.. changed.SelectMany(entity => entity.GetCacheTags())];
            var database = eventData.Context!.Database;
            if (database.CurrentTransaction is { } transaction)
            {
                _uncommitted.GetOrCreateValue(transaction.GetDbTransaction()).UnionWith(tags);
            }
            else if ((database.GetEnlistedTransaction() ?? Transaction.Current) is { } ambient)
            {
                ambient.TransactionCompleted += (_, _) => RemoveAsync(tags).GetAwaiter().GetResult();
            }
            else
            {
                await RemoveAsync(tags).ConfigureAwait(false);
            }

            return result;
        }

        // 3. After a commit, remove the tags of all saves in the transaction.
        public Task TransactionCommittedAsync(
            DbTransaction transaction,
            TransactionEndEventData eventData,
            CancellationToken cancellationToken = default) =>
            _uncommitted.Remove(transaction, out var tags) ? RemoveAsync(tags) : Task.CompletedTask;

        public ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default) =>
            new(SavingChanges(eventData, result));

        public int SavedChanges(SaveChangesCompletedEventData eventData, int result) =>
            SavedChangesAsync(eventData, result).AsTask().GetAwaiter().GetResult();

        public void TransactionCommitted(DbTransaction transaction, TransactionEndEventData eventData) =>
            TransactionCommittedAsync(transaction, eventData).GetAwaiter().GetResult();

        // The data is committed, so the removal must neither be cancelled nor make the save look failed.
        private async Task RemoveAsync(HashSet<string> tags)
        {
            try
            {
                await cache.RemoveByTagAsync(tags, CancellationToken.None).ConfigureAwait(false);
            }
            catch (CacheException exception)
            {
                logger.LogError(exception, "Entries with the tags {Tags} may be stale until the replay.", tags);
            }
        }
    }
}
