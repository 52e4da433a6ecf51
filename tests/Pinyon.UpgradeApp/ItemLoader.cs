using Microsoft.EntityFrameworkCore;

namespace Pinyon.UpgradeApp;

internal sealed class ItemLoader(ItemContext context) : ITypedLoader<Item>
{
    public async ValueTask<Item?> LoadAsync(string key, CancellationToken cancellationToken) =>
        await context.Items.AsNoTracking().SingleOrDefaultAsync(row => row.Id == key, cancellationToken);
}
