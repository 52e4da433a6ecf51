using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>Adapts replies for a member of the previous release.</summary>
internal static class PreviousProtocol
{
    /// <summary>Leaves the results unchanged, because protocol 4 decodes all of their fields.</summary>
    public static void Downgrade(Span<PeerResult> results) => _ = results;
}
