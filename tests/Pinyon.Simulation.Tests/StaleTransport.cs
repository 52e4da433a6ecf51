using Pinyon.Messages;

namespace Pinyon.Simulation.Tests;

/// <summary>A deliberate bug: caches the replies to gets for a while and never invalidates them.</summary>
/// <param name="inner">The real transport.</param>
/// <param name="time">The clock for expiration.</param>
/// <param name="cacheDuration">How long a reply is cached.</param>
internal sealed class StaleTransport(IPeerTransport inner, TimeProvider time, TimeSpan cacheDuration) : IPeerTransport
{
    /// <inheritdoc/>
    public IPeer Connect(Member member, IPeerObserver? observer = null) =>
        new StalePeer(inner.Connect(member, observer), time, cacheDuration);

    private sealed class StalePeer(IPeer inner, TimeProvider time, TimeSpan cacheDuration) : IPeer
    {
        private readonly Dictionary<CacheKey, (PeerReply Reply, long Taken)> _cachedReplies = [];

        public async ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
        {
            if (request.Operation is not PeerOperation.Get || request.Items.Length != 1 || request.Header.IsSharedFrame)
            {
                return await inner.SendAsync(request, timeout, cancellationToken);
            }

            CacheKey key = request.Items[0].Key;
            if (!_cachedReplies.TryGetValue(key, out var cached) || time.GetElapsedTime(cached.Taken) > cacheDuration)
            {
                cached = (await inner.SendAsync(request, timeout, cancellationToken), time.GetTimestamp());
                _cachedReplies[key] = cached;
            }

            return cached.Reply;
        }
    }
}
