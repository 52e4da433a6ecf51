namespace Pinyon.Views;

/// <summary>A node's relation to its cluster. <see cref="PhasePolicy"/> says what calls do in each phase.</summary>
internal enum NodePhase
{
    /// <summary>The node's first attempt to join or connect has not ended.</summary>
    Starting,

    /// <summary>The member cannot serve yet, and the application that embeds it has not finished starting.</summary>
    HostStarting,

    /// <summary>The member has started, but may not join a cluster or found one yet.</summary>
    Waiting,

    /// <summary>The member has joined its cluster, or the client reaches a server.</summary>
    Serving,

    /// <summary>The member has joined, and has then lost contact with most of its cluster.</summary>
    CutOff,

    /// <summary>The client has reached no server for less than <see cref="StartGate.BriefOutageDuration"/>.</summary>
    Reconnecting,

    /// <summary>The client has reached no server for longer.</summary>
    Disconnected,
}
