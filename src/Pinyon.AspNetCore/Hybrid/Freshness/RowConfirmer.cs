using System.Buffers.Text;
using System.Runtime.InteropServices;
using Pinyon.Entries;

namespace Pinyon.AspNetCore.Hybrid.Freshness;

/// <summary>
/// Renews a loaded entry without its loader, for as long as its tables are accounted for and its lifetime lasts.
/// </summary>
/// <remarks>
/// The entry's validator has the end of that lifetime, and the stamps of its queries. The end is a time on this
/// process's clock, so another owner loads the key again. A removal ends the entry together with its validator.
/// One that this node has missed can be older than a renewed entry's version, so it ends all validators instead.
/// </remarks>
internal sealed class RowConfirmer(FreshnessRule freshness, InvalidationWatermarks watermarks)
{
    /// <summary>The most tables whose stamps fit into a validator.</summary>
    private const int MaxStamps = 20;

    private readonly Guid _id = Guid.NewGuid();

    private string Prefix => $"{LoadResult.LocalValidatorPrefix}{_id:N}:{watermarks.MissedCount}:";

    /// <summary>Returns the validator of a value, or null if its reads can never be confirmed.</summary>
    /// <param name="reads">The value's queries.</param>
    /// <param name="endsAt">The time at which the value is loaded again in any case.</param>
    public string? CreateValidator(TableReads? reads, long endsAt)
    {
        if (reads is not { Stamps.Length: > 0 and <= MaxStamps }) return null;

        long[] numbers = [endsAt, .. reads.Stamps.SelectMany(static each => new[] { (long)each.Table, each.Position })];
        return Prefix + Base64Url.EncodeToString(MemoryMarshal.AsBytes(numbers.AsSpan()));
    }

    /// <inheritdoc cref="GroupOptions.ConfirmValue"/>
    public async Task<LoadResult?> ConfirmAsync(string? validator)
    {
        string prefix = Prefix;
        if (validator is null || !validator.StartsWith(prefix, StringComparison.Ordinal)) return null;

        byte[] bytes = Base64Url.DecodeFromChars(validator.AsSpan(prefix.Length));
        long[] numbers = MemoryMarshal.Cast<byte, long>(bytes).ToArray();
        long endsAt = numbers[0];
        if (endsAt <= freshness.Clock.Now) return null;

        TableStamp[] stamps = [.. numbers[1..].Chunk(2).Select(static pair => new TableStamp((ulong)pair[0], pair[1]))];
        TableReads reads = TableReads.OfUnknownAge with { Stamps = stamps };
        long until = await freshness.GetServedUntilAsync(reads, freshness.Clock.Now, CancellationToken.None);
        long end = Math.Min(until, endsAt);
        long now = freshness.Clock.Now;
        return end > now ? LoadResult.NotModified with { TimeToLive = TimeSpan.FromMilliseconds(end - now) } : null;
    }
}
