namespace Pinyon.Store.Tracking;

/// <summary>
/// Wraps a <see cref="ReadBufferStripe"/> in a heap object, so that the stripe can be allocated lazily on a thread's
/// first read.
/// </summary>
internal sealed class ReadBufferStripeHolder
{
    public ReadBufferStripe Stripe;
}
