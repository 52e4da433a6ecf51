using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Resp.Connections;

/// <summary>The properties of a command. All but the last two are the flags that Redis reports in COMMAND.</summary>
[Flags]
[SuppressMessage("Naming", "CA1711", Justification = "Redis calls them command flags.")]
internal enum CommandFlags
{
    None = 0,

    /// <summary>The command may change entries.</summary>
    Write = 1 << 0,

    /// <summary>The command reads entries and changes none.</summary>
    ReadOnly = 1 << 1,

    /// <summary>The command may need more memory for entries.</summary>
    DenyOom = 1 << 2,

    /// <summary>The command inspects or changes the node.</summary>
    Admin = 1 << 3,

    /// <summary>The command belongs to publish/subscribe.</summary>
    PubSub = 1 << 4,

    /// <summary>Scripts may not call the command.</summary>
    NoScript = 1 << 5,

    /// <summary>The command is allowed while the node is loading, which means that it has not joined yet.</summary>
    Loading = 1 << 6,

    /// <summary>Redis allows the command on a replica with stale data.</summary>
    Stale = 1 << 7,

    /// <summary>The command takes constant time.</summary>
    Fast = 1 << 8,

    /// <summary>A client may send the command before it has authenticated.</summary>
    NoAuth = 1 << 9,

    /// <summary>The command is refused between MULTI and EXEC.</summary>
    NoMulti = 1 << 10,

    /// <summary>A RESP2 client may send the command while it has subscriptions.</summary>
    AllowedWhileSubscribed = 1 << 11,

    /// <summary>The command runs at once between MULTI and EXEC, instead of being queued.</summary>
    NotQueued = 1 << 12,
}
