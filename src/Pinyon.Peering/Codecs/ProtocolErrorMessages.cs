using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Provides the error message for each <see cref="ProtocolError"/>.</summary>
internal static class ProtocolErrorMessages
{
    public static string Describe(ProtocolError error) => error switch
    {
        ProtocolError.Malformed => "The message is malformed: it is not a valid request or reply.",
        ProtocolError.Unsupported => "The message has an operation or a field that this version does not support.",
        ProtocolError.NoHeader => "The request has no header.",
        ProtocolError.BadGroup => "The group's name must have 1 to 255 characters.",
        ProtocolError.BadSender => "The sender's name has more than 255 characters.",
        ProtocolError.NoItems => "The request has no items.",
        ProtocolError.TooManyItems =>
            $"The message has more items than its operation allows, at most {RequestCodec.MaxItems}.",
        ProtocolError.EmptyKey => "A key is empty.",
        ProtocolError.KeyTooLong => "A key is longer than the operation allows, or the operation allows no key.",
        ProtocolError.BadDuration => "A time in milliseconds is out of range.",
        ProtocolError.UnknownCondition => "An item has an unknown write condition.",
        ProtocolError.TooManyTags => $"An item has more than {PeerItem.MaxTags} tags.",
        ProtocolError.BadTag => $"A tag must have 1 to {PeerItem.MaxTagLength} bytes.",
        ProtocolError.UnknownStatus => "A result has an unknown status.",
        ProtocolError.BadDetail => "The operation-specific data of an item or a result has an invalid value.",
        ProtocolError.WrongDetail => "An item lacks the data of its operation, or has the data of another operation.",
        ProtocolError.BadOwner => "A moved result does not name a valid owner.",
        _ => "The message is valid.",
    };
}
