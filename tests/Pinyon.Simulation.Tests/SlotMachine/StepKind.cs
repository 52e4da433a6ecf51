namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>The things that can happen to a node of <see cref="ClusterModel"/>, some of them with a peer.</summary>
internal enum StepKind
{
    // The driver can take these steps any number of times.

    /// <summary>The node receives the peer's current status. It never receives the statuses before that one.</summary>
    ReceiveStatus,

    ReceiveDelayedStatus,

    /// <summary>The node gets the current member list.</summary>
    UpdateMembers,

    /// <summary>The node finds that a peer which is not running does not reply.</summary>
    DetectDown,

    /// <summary>The node finds that a peer which is not running refuses connections.</summary>
    DetectExit,

    /// <summary>The peer has been down for so long that it is absent, or that its queued keys are dropped.</summary>
    GiveUp,

    SendQueued,
    SendScanned,
    CompleteScan,
    CompleteFlush,

    /// <summary>A leaving node that can exit starts its last round, or exits after that round.</summary>
    ContinueLeave,

    // Each of the following steps uses up one item of the budget.

    /// <summary>The node applies and acknowledges the write.</summary>
    Write,

    /// <summary>A node is added to the member list, and starts unless it is running.</summary>
    Join,

    Leave,
    Kill,

    /// <summary>A member that has been killed or has left starts again, empty and with a new run ID.</summary>
    Restart,

    /// <summary>The node is removed from the member list, whether or not it is running.</summary>
    Remove,

    /// <summary>The node considers a running peer down, until it receives the peer's status again.</summary>
    Suspect,

    /// <summary>The other nodes suspect the node.</summary>
    Freeze,

    /// <summary>The other nodes suspect the node, and the node suspects them.</summary>
    Partition,

    /// <summary>The other nodes lose the node and tell each other, and the node notices its pause.</summary>
    Pause,

    /// <summary>The other nodes lose the node and tell each other. The node notices nothing yet.</summary>
    CutOff,

    /// <summary>The node that was cut off loses a peer from which it has received no status since.</summary>
    NoticeCut,

    /// <summary>The peer has been lost for so long that the node may update its slots.</summary>
    Outlast,

    /// <summary>The node's stream to the peer drops its keys.</summary>
    Overflow,

    /// <summary>The flush of the sealed slot takes too long.</summary>
    FlushTimeout,

    /// <summary>The peer's current status for the node is held back, so that it can arrive outdated.</summary>
    Delay,

    /// <summary>The peer's status shares one step with the third node's status and with all completed scans.</summary>
    Batch,
}
