using System.Runtime.InteropServices;

namespace Pinyon.Values;

/// <summary>Specifies when a loaded value is reloaded, and how long it stays in the store after it expires.</summary>
/// <param name="RefreshAfter">The age in milliseconds from which a read starts a refresh, or 0 for never.</param>
/// <param name="Retention">How long the value stays in the store after it has expired, in milliseconds.</param>
/// <param name="IsExpired">Whether the value expires as soon as it is stored, whatever its time to live.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ReloadPolicy(long RefreshAfter, long Retention, bool IsExpired)
{
    /// <summary>Returns the times of an entry that is stored at <paramref name="now"/>.</summary>
    public ReloadTimes GetTimes(long timeToLive, long now)
    {
        long expiresAt = IsExpired ? now : TimeMath.ToAbsolute(timeToLive, now);
        long refreshAt = TimeMath.ToAbsolute(RefreshAfter, now);
        if (expiresAt == 0) return new ReloadTimes(refreshAt, ExpiresAt: 0, RemoveAt: 0);

        // Without an earlier refresh, an entry that is retained beyond its expiration is reloaded when it expires.
        if (refreshAt == 0 || refreshAt >= expiresAt) refreshAt = Retention == 0 ? 0 : expiresAt;
        return new ReloadTimes(refreshAt, expiresAt, TimeMath.SaturatingAdd(expiresAt, Retention));
    }
}

/// <summary>The times of a loaded entry in monotonic milliseconds, where 0 means "never".</summary>
/// <param name="RefreshAt">The time at which the entry is due to be reloaded.</param>
/// <param name="ExpiresAt">The time at which the time to live ends.</param>
/// <param name="RemoveAt">The time at which the store removes the entry.</param>
internal sealed record ReloadTimes(long RefreshAt, long ExpiresAt, long RemoveAt);
