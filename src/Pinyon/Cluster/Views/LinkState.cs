namespace Pinyon.Views;

/// <summary>The reachability of another member, as observed by this node.</summary>
internal enum LinkState : byte
{
    /// <summary>The member has not replied or failed yet, typically because no request has been sent to it.</summary>
    New,

    /// <summary>The member has replied, and no failure has been detected since.</summary>
    Open,

    /// <summary>The member is unreachable: connecting to it fails, or it does not reply to pings.</summary>
    Down,
}
