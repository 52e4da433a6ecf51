using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.PubSub;

/// <summary>
/// The memory for the subscriptions of all clients. It is separate from the buffer memory, so that long-lived
/// subscriptions cannot make commands fail.
/// </summary>
internal sealed class SubscriptionBudget(RespOptions options)
{
    /// <summary>The memory of a subscription apart from its name: two table entries and two array headers.</summary>
    public const int BytesPerSubscription = 256;

    private readonly BufferBudget _budget = new(options.BufferBytes / 2);

    public bool TryReserve(int nameLength) => _budget.TryReserve(BytesPerSubscription + nameLength);

    public void Release(int nameLength) => _budget.Release(BytesPerSubscription + nameLength);
}
