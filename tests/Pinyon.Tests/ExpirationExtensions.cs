namespace Pinyon.Tests;

internal static class ExpirationExtensions
{
    /// <summary>Sets an entry's time to live, and returns whether the entry exists.</summary>
    public static async ValueTask<bool> ExpireAsync(
        this CacheGroup group, CacheKey key, TimeSpan timeToLive, CancellationToken cancellationToken = default)
    {
        var change = new ExpirationChange { TimeToLive = timeToLive };
        return (await group.ChangeExpirationAsync(key, change, cancellationToken: cancellationToken)).IsStored;
    }
}
