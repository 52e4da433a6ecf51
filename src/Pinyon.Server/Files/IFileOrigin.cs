using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Pinyon.Values;

namespace Pinyon.Server.Files;

/// <summary>An origin whose loader can return a <see cref="FileDescription"/>, and that reads parts of files.</summary>
internal interface IFileOrigin
{
    /// <summary>Returns a <see cref="FileDescription.Version"/>: the hash of some texts without line breaks.</summary>
    static UInt128 HashVersion(params ReadOnlySpan<string?> texts) =>
        BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', texts))));

    /// <summary>Returns a <see cref="FileDescription.Source"/>.</summary>
    static ulong HashSource(string originIdentity, CacheKey key) =>
        StableHash.OfName(originIdentity) ^ StableHash.Of(key.Bytes.Span);

    /// <summary>Opens a range for asynchronous reads, which never return bytes of another version.</summary>
    /// <returns>Null if the origin no longer has that version.</returns>
    /// <exception cref="Loaders.OriginException">The origin fails.</exception>
    Task<Stream?> OpenAsync(FileRange range, CancellationToken cancellationToken);
}
