using Pinyon.Peers;

namespace Pinyon.Peering.Frames;

/// <summary>Provides the error message for each <see cref="WireFault"/>.</summary>
internal static class WireFaultText
{
    public static string Describe(WireFault fault) => fault switch
    {
        WireFault.Malformed => "The message is malformed: it is not a valid request or reply.",
        WireFault.Unsupported => "The message has an operation or a field that this version does not support.",
        WireFault.NoHeader => "The request has no header.",
        WireFault.BadGroup => "The group's name must have 1 to 255 characters.",
        WireFault.BadHolder => "The sender's name has more than 255 characters.",
        WireFault.NoItems => "The request has no items.",
        WireFault.TooManyItems =>
            $"The message has more items than its operation allows, at most {RequestCodec.MaxItems}.",
        WireFault.EmptyKey => "A key is empty.",
        WireFault.LongKey => $"A key has more than {CacheKey.MaxLength} bytes, or the operation allows no key.",
        WireFault.BadTime => "A time in milliseconds is out of range.",
        WireFault.UnknownCondition => "An item has an unknown write condition.",
        WireFault.TooManyTags => $"An item has more than {PeerItem.MaxTags} tags.",
        WireFault.BadTag => $"A tag must have 1 to {PeerItem.MaxTagLength} bytes.",
        WireFault.NoState => "A replicated item has no entry state, or an entry state has no version.",
        WireFault.UnknownStatus => "A result has an unknown status.",
        WireFault.BadUpdate =>
            "Invalid update: it is missing, has an unknown kind or a negative offset, or belongs to another operation.",
        WireFault.BadScan =>
            "Invalid scan: it is missing, has a zero count or an overlong pattern, or belongs to another operation.",
        WireFault.BadOwner => "A moved result does not name a valid owner.",
        _ => "The message is valid.",
    };
}
