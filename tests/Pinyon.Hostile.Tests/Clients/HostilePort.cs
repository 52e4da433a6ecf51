namespace Pinyon.Hostile.Tests.Clients;

/// <summary>The port of a node that a <see cref="HostileKind"/> attacks.</summary>
internal enum HostilePort
{
    Http,
    Peer,
    Redis,
}
