namespace Pinyon.Messages;

/// <summary>
/// The base type for operation-specific data of a <see cref="PeerItem"/> or <see cref="PeerResult"/>. All such data
/// shares one reference field, which keeps those structs small.
/// </summary>
internal abstract record PeerDetail;
