namespace Pinyon.Membership.Dns;

/// <summary>Selects the addresses that one poll of <see cref="DnsMembership"/> probes.</summary>
internal enum DnsProbeScope
{
    /// <summary>The listed addresses at which no member has replied yet, and those of newly introduced nodes.</summary>
    New,

    /// <summary>The new addresses, and those of the members that DNS does not list.</summary>
    Unlisted,

    /// <summary>All addresses.</summary>
    All,
}
