using System.Runtime.InteropServices;

namespace Pinyon;

/// <summary>The expiration settings that <see cref="CacheGroup.ChangeExpirationAsync"/> gives an entry.</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct ExpirationChange
{
    /// <summary>The duration that removes a time to live or a time to idle, even if the group has a default.</summary>
    public static TimeSpan Never => Timeout.InfiniteTimeSpan;

    /// <summary>The new time to live, starting now, or <see cref="Never"/>. Null leaves it unchanged.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The new time to idle, or <see cref="Never"/>. Null leaves it unchanged.</summary>
    public TimeSpan? TimeToIdle { get; init; }
}
