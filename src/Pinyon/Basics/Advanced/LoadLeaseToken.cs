using System.Globalization;
using System.Runtime.InteropServices;

namespace Pinyon.Advanced;

/// <summary>
/// Identifies a load lease: the permission for one caller in the cluster to compute the value of a missing key. See
/// <see cref="CacheGroup.GetOrLeaseAsync"/>.
/// </summary>
/// <remarks>A token is valid on every node, but only for the key and group of its lease. It is not a secret.</remarks>
[StructLayout(LayoutKind.Auto)]
public readonly record struct LoadLeaseToken
{
    private const int VersionDigits = 16;
    private const int ChecksumDigits = 8;

    internal LoadLeaseToken(ulong version, uint checksum)
    {
        Version = version;
        Checksum = checksum;
    }

    /// <summary>The version that the key's owner issued with the lease, and that the stored value will have.</summary>
    internal ulong Version { get; }

    /// <summary>
    /// A hash of the group's name and the key. The version alone does not identify a lease, because two owners can
    /// issue the same version for different keys.
    /// </summary>
    internal uint Checksum { get; }

    /// <summary>Parses a token from the text that <see cref="ToString"/> produces.</summary>
    /// <param name="text">24 hexadecimal digits.</param>
    /// <param name="token">The parsed token, or <c>default</c> if parsing fails.</param>
    /// <returns>True if <paramref name="text"/> has the form of a token, whether or not its lease is valid.</returns>
    public static bool TryParse(string? text, out LoadLeaseToken token)
    {
        token = default;
        if (text is not { Length: VersionDigits + ChecksumDigits } || !text.All(char.IsAsciiHexDigit)) return false;

        token = new LoadLeaseToken(
            ulong.Parse(text.AsSpan(0, VersionDigits), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
            uint.Parse(text.AsSpan(VersionDigits), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture));
        return true;
    }

    /// <summary>Formats the token as text that can be passed to another process.</summary>
    public override string ToString() => $"{Version:x16}{Checksum:x8}";
}
