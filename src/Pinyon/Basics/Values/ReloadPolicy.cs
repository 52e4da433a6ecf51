using System.Runtime.InteropServices;

namespace Pinyon.Values;

/// <summary>Specifies when a value is reloaded, and how long it stays in the store after it expires.</summary>
/// <param name="RefreshAfter">The age in milliseconds from which a read starts a refresh, or 0 for never.</param>
/// <param name="Retention">
/// How long the expired value stays in the store for stale-if-error and revalidation, in milliseconds.
/// </param>
/// <param name="IsExpired">Whether the value expires as soon as it is stored, whatever its time to live.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ReloadPolicy(long RefreshAfter, long Retention, bool IsExpired)
{
    /// <summary>The <see cref="LoadResult.StaleWhileRevalidate"/> in milliseconds.</summary>
    public long StaleWhileRevalidate { get; init; }

    /// <summary>The <see cref="GroupOptions.OriginStamp"/> of the loader, or 0 for none.</summary>
    public ulong OriginStamp { get; init; }

    /// <summary>Returns the times of an entry that is stored at <paramref name="now"/>.</summary>
    public ReloadTimes GetTimes(long timeToLive, long now)
    {
        long expiresAt = IsExpired ? now : TimeMath.ToAbsolute(timeToLive, now);
        long refreshAt = TimeMath.ToAbsolute(RefreshAfter, now);
        if (expiresAt == 0) return new(refreshAt, ExpiresAt: 0, RemoveAt: 0, StaleWhileRevalidate: 0, OriginStamp);

        // Without an earlier refresh, an entry that is retained beyond its expiration is reloaded when it expires.
        long retention = TimeMath.SaturatingAdd(Retention, StaleWhileRevalidate);
        if (refreshAt == 0 || refreshAt >= expiresAt) refreshAt = retention == 0 ? 0 : expiresAt;
        long removeAt = TimeMath.SaturatingAdd(expiresAt, retention);
        return new(refreshAt, expiresAt, removeAt, StaleWhileRevalidate, OriginStamp);
    }
}

/// <summary>A <see cref="ReloadPolicy"/> for one entry. Times are monotonic milliseconds, and 0 means never.</summary>
/// <param name="RefreshAt">The time at which the entry is due to be reloaded.</param>
/// <param name="ExpiresAt">The time at which the time to live ends.</param>
/// <param name="RemoveAt">The time at which the store removes the entry.</param>
/// <param name="StaleWhileRevalidate">How long the expired value is served while it is reloaded.</param>
/// <param name="OriginStamp">The stamp of the loader, or 0 for none.</param>
internal sealed record ReloadTimes(
    long RefreshAt, long ExpiresAt, long RemoveAt, long StaleWhileRevalidate, ulong OriginStamp);
