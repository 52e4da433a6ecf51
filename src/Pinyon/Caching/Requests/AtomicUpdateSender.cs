using System.Buffers.Text;
using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>
/// Performs atomic updates, such as an increment, for callers on this node. Validates the arguments, sends the
/// update to the key's owner and decodes the result.
/// </summary>
internal sealed class AtomicUpdateSender(RequestRouter router)
{
    private const string UnexpectedReplyMessage = "The reply from the key's owner does not match the request.";

    private const string NotPositiveMessage = "The time to live and the time to idle must be positive or null.";

    public async ValueTask<long> IncrementAsync(
        CacheKey key, long delta, CacheValue initialValue, CancellationToken cancellationToken)
    {
        PeerItem item = ItemMapper.ToItem(key, initialValue) with { Update = new(PeerUpdateKind.Increment, delta) };
        PeerResult result = await SendUpdateAsync(item, cancellationToken);
        return Utf8Parser.TryParse(result.Value.Span, out long sum, out int read) && read == result.Value.Length
            ? sum
            : throw CreateOutcomeUnknown();
    }

    /// <inheritdoc cref="CacheGroup.ChangeExpirationAsync"/>
    public async ValueTask<SetResult> ChangeExpirationAsync(
        CacheKey key, ExpirationChange change, WriteCondition condition, CancellationToken cancellationToken)
    {
        PeerUpdateKind kind = change switch
        {
            { TimeToLive: null, TimeToIdle: null } =>
                throw new ArgumentException("Set the time to live, the time to idle, or both.", nameof(change)),
            { TimeToIdle: null } => PeerUpdateKind.Expire,
            { TimeToLive: null } => PeerUpdateKind.Idle,
            _ => PeerUpdateKind.ExpireAndIdle,
        };
        TimeSpan? timeToLive = change.TimeToLive == ExpirationChange.Never ? null : change.TimeToLive;
        TimeSpan? timeToIdle = change.TimeToIdle == ExpirationChange.Never ? null : change.TimeToIdle;
        PeerItem item = ItemMapper.WithCondition(CreateExpirationItem(key, kind, timeToLive, timeToIdle), condition);
        PeerResult result = await SendUpdateAsync(item, cancellationToken);
        return new SetResult { IsStored = result.Status is PeerStatus.Updated, Version = result.Version };
    }

    public async ValueTask<CacheEntryInfo?> TouchAsync(CacheKey key, CancellationToken cancellationToken)
    {
        ItemMapper.ThrowIfEmpty(key);
        if (!router.Local.TryTouch(key, out PeerResult result))
        {
            result = await router.ExecuteAsync(PeerOperation.Touch, new PeerItem(key), cancellationToken);
        }

        if (result.Status is PeerStatus.NotFound) return null;

        PeerEntryMetadata metadata =
            result.Metadata ?? throw new CacheException(CacheFailure.InvalidReply, UnexpectedReplyMessage);
        return new CacheEntryInfo
        {
            Length = metadata.Length,
            Flags = result.Flags,
            Version = result.Version,
            TimeToLive = ItemMapper.ToTimeSpan(result.TimeToLive),
            TimeToIdle = ItemMapper.ToTimeSpan(metadata.TimeToIdle),
            Type = result.Type,
            ContentType = result.ContentType,
        };
    }

    private static PeerItem CreateExpirationItem(
        CacheKey key, PeerUpdateKind kind, TimeSpan? timeToLive, TimeSpan? timeToIdle)
    {
        if (timeToLive <= TimeSpan.Zero) throw new ArgumentOutOfRangeException(nameof(timeToLive), NotPositiveMessage);
        if (timeToIdle <= TimeSpan.Zero) throw new ArgumentOutOfRangeException(nameof(timeToIdle), NotPositiveMessage);

        return ItemMapper.ToItem(key) with
        {
            TimeToLive = TimeMath.ToMilliseconds(timeToLive),
            TimeToIdle = TimeMath.ToMilliseconds(timeToIdle),
            Update = new(kind),
        };
    }

    private ValueTask<PeerResult> SendUpdateAsync(in PeerItem item, CancellationToken cancellationToken) =>
        router.ExecuteAsync(PeerOperation.Update, item, cancellationToken);

    // Creates the error for an update that was sent, but whose reply does not show whether it was applied.
    private static CacheException CreateOutcomeUnknown() =>
        new(CacheFailure.OutcomeUnknown, $"The write may or may not have been applied: {UnexpectedReplyMessage}");
}
