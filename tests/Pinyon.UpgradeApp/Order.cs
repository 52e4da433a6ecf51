using System.Text;
using Microsoft.EntityFrameworkCore;

namespace Pinyon.UpgradeApp;

/// <summary>A view of an item that JSON does not restore. Its key is a GUID, so that its loads merge.</summary>
internal sealed class Order
{
    private const int KeyLength = 16;

    public int Number { get; private set; }

    /// <summary>Returns the GUID whose bytes are a short text.</summary>
    public static Guid ToKey(string id) => new(Encoding.ASCII.GetBytes(id.PadRight(KeyLength)));

    public static Task<Dictionary<Guid, Order>> LoadAsync(
        IReadOnlyList<Guid> keys, ItemContext context, CancellationToken cancellationToken)
    {
        string[] ids = [.. keys.Select(key => Encoding.ASCII.GetString(key.ToByteArray()).TrimEnd())];
        return context.Items.AsNoTracking()
            .Where(row => ids.Contains(row.Id))
            .ToDictionaryAsync(row => ToKey(row.Id), row => new Order { Number = row.Number }, cancellationToken);
    }
}
