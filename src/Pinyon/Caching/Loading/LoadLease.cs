using System.Runtime.InteropServices;
using Pinyon.Messages;

namespace Pinyon.Loading;

/// <summary>
/// Tracks which callers currently have permission to load one key. Each such caller holds a lease token that expires
/// unless it is renewed. Hold the key's lock while using this class.
/// </summary>
/// <param name="key">The key, with its own copy of the bytes.</param>
/// <param name="loadTimeout">
/// The load timeout in milliseconds, after which a second caller may be granted a token.
/// </param>
internal sealed class LoadLease(CacheKey key, long loadTimeout)
{
    // A lease token is the version that the loaded entry will have. The next caller gets a token when the previous
    // token is in one of these states:
    //
    //   released    The holder's factory failed or was cancelled.
    //   expired     The holder has exited, or has not renewed the token for two seconds.
    //   timed out   The token is still being renewed, but the load timeout has passed. It stays valid, because the
    //               slow load may still finish first. At most two tokens are valid at once, to protect a slow origin.
    //
    // A token with a fixed duration is not renewed. It expires after that duration, and never times out.

    /// <summary>The time after which a lease token expires unless its holder renews it, in milliseconds.</summary>
    public const long RenewalTimeout = 2000;

    /// <summary>The longest duration of a lease token that is not renewed, in milliseconds.</summary>
    public const long MaxFixedDuration = 60_000;

    private const int MaxTokens = 2;

    private readonly List<IssuedToken> _tokens = new(MaxTokens);

    public CacheKey Key => key;

    /// <summary>
    /// Completes when the lease is released or revoked, so that the waiting callers try again to acquire it. The result
    /// is the holder's release, or null if the lease was revoked. Continuations run on the completing thread.
    /// </summary>
    public TaskCompletionSource<LoadLeaseRelease?> Changed { get; private set; } = new();

    /// <summary>
    /// The latest expiration time among the lease's tokens, which may be in the past, or 0 if the lease has no tokens.
    /// </summary>
    public long ExpiresAt => _tokens.Select(static token => token.ExpiresAt).DefaultIfEmpty().Max();

    /// <summary>Removes expired tokens, and returns the earliest time at which another token can be granted.</summary>
    public long GetNextGrantTime(long now)
    {
        _tokens.RemoveAll(token => token.ExpiresAt <= now);
        return _tokens switch
        {
            [] => now,
            [var only] => Math.Min(only.ExpiresAt, only.TimesOutAt),
            _ => _tokens.Min(static token => token.ExpiresAt),
        };
    }

    /// <summary>Adds the lease token <paramref name="version"/>.</summary>
    /// <param name="version">The version that the loaded entry will have.</param>
    /// <param name="fixedDuration">The token's duration in milliseconds, or 0 if its holder renews it.</param>
    /// <param name="member">The member that has asked for the token, or null for a client or this node.</param>
    /// <param name="now">The current time in milliseconds.</param>
    public void Grant(ulong version, long fixedDuration, string? member, long now) => _tokens.Add(fixedDuration == 0
        ? new IssuedToken(version, now + RenewalTimeout, now + loadTimeout) { RenewingMember = member }
        : new IssuedToken(version, now + Math.Min(fixedDuration, MaxFixedDuration), TimesOutAt: long.MaxValue));

    public bool HasToken(ulong version) => _tokens.Exists(token => token.Version == version);

    /// <summary>Renews the lease token <paramref name="version"/>, which must belong to this lease.</summary>
    /// <returns>True if the load is still within the load timeout.</returns>
    public bool Renew(ulong version, long now)
    {
        int index = _tokens.FindIndex(token => token.Version == version);
        _tokens[index] = _tokens[index] with { ExpiresAt = now + RenewalTimeout };
        return now < _tokens[index].TimesOutAt;
    }

    /// <summary>Expires the tokens that a member would have to renew, and returns whether there were any.</summary>
    public bool ExpireTokensOf(string member, long now)
    {
        bool hasExpired = false;
        foreach (ref IssuedToken token in CollectionsMarshal.AsSpan(_tokens))
        {
            if (token.RenewingMember != member || token.ExpiresAt <= now) continue;
            token = token with { ExpiresAt = now };
            hasExpired = true;
        }

        return hasExpired;
    }

    /// <summary>Replaces <see cref="Changed"/>, and returns the source on which the current waiters wait.</summary>
    public TaskCompletionSource<LoadLeaseRelease?> TakeChanged()
    {
        TaskCompletionSource<LoadLeaseRelease?> changed = Changed;
        Changed = new();
        return changed;
    }

    public void Release(ulong version) => _tokens.RemoveAll(token => token.Version == version);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct IssuedToken(ulong Version, long ExpiresAt, long TimesOutAt)
    {
        public string? RenewingMember { get; init; }
    }
}
