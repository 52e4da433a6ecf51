using static Pinyon.EntityFrameworkCore.Tests.Billing;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the query filters of the loads that a typed group runs for one reader, outside the owner.</summary>
public sealed class LocalLoadGuardTests
{
    [Fact]
    public async Task The_load_of_an_object_without_an_equal_copy_fails_if_a_filter_reads_the_tenant()
    {
        bool queries = false;
        await using Billing billing = await StartAsync(pinyon => pinyon.AddGroup(
            "counts",
            async (int _, AmbientContext db, CancellationToken token) =>
                new Hidden(queries ? await db.Invoices.CountAsync(token) : -1)));
        var counts = billing.Shop.Get<ITypedGroup<int, Hidden>>();
        (await counts.GetAsync(1))!.GetCount().ShouldBe(-1);
        queries = true;

        CacheException error = await Should.ThrowAsync<CacheException>(counts.GetAsync(1).AsTask());

        error.Message.ShouldContain(nameof(GroupOptions.LoaderHandlesQueryFilters));
    }

    /// <summary>An object that no instance can keep, because it has a delegate.</summary>
    private sealed class Hidden(int count)
    {
        private readonly Func<int> _getCount = () => count;

        public Hidden()
            : this(0)
        {
        }

        public int GetCount() => _getCount();

        public int Count { get; private set; } = count;
    }
}
