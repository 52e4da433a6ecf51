using Pinyon.Messages;

namespace Pinyon.Peering.Tests.Hosting;

internal static class PeerRequests
{
    public static PeerHeader Header { get; } = new(RingChecksum: 1, Clock: 2, IsRedirected: false, NotAfter: 3);

    public static PeerRequest Get(ReadOnlySpan<byte> key) => Get(key.ToArray());

    public static PeerRequest Get(params byte[][] keys) =>
        new(PeerOperation.Get, "group", Header, [.. keys.Select(key => new PeerItem(new CacheKey(key)))]);

    public static PeerRequest Set(ReadOnlySpan<byte> key, byte[] value) =>
        new(PeerOperation.Set, "group", Header, [new PeerItem(new CacheKey(key.ToArray()), value)]);

    public static PeerRequest Delete(ReadOnlySpan<byte> key) =>
        new(PeerOperation.Delete, "group", Header, [new PeerItem(new CacheKey(key.ToArray()))]);

    public static PeerRequest Replicate(ReadOnlySpan<byte> key, ulong version) => new(
        PeerOperation.Replicate,
        "group",
        Header,
        [new PeerItem(new CacheKey(key.ToArray())) { State = new PeerEntryState(version) }]);

    /// <summary>Returns a request that the codec must refuse.</summary>
    public static PeerRequest RemoveEmptyTag() => new(PeerOperation.RemoveTag, "group", Header, [new PeerItem()]);
}
