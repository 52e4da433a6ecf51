namespace Pinyon.Views;

/// <summary>Decides what a call does in each phase of its node. <see cref="StartGate"/> carries that out.</summary>
internal static class PhasePolicy
{
    public static Admission Decide(NodePhase phase, CallKind call) => (phase, call) switch
    {
        (NodePhase.Serving, _) => Admission.Serve,
        (NodePhase.Starting, _) => Admission.Wait,
        (_, CallKind.Load) => Admission.RunUncached,

        // An application can need its cache before it can be ready, and its members can need that readiness.
        (NodePhase.HostStarting, CallKind.Write) => Admission.Wait,
        (NodePhase.HostStarting, CallKind.ReplayableWrite) => Admission.Defer,

        // Only a node that has never served may miss. Later, a false miss would replace a session with an empty one.
        (NodePhase.HostStarting or NodePhase.Waiting, CallKind.Read or CallKind.OptionalRead) => Admission.RunUncached,
        (NodePhase.Reconnecting, not (CallKind.OptionalRead or CallKind.Optional)) => Admission.Wait,
        _ => Admission.Fail,
    };
}

/// <summary>The kinds of call, as far as they differ on a node that cannot use its cluster.</summary>
internal enum CallKind
{
    /// <summary>A get in a group for which this node has the loader.</summary>
    Load,

    /// <summary>Any other read of keys.</summary>
    Read,

    /// <summary>A read whose caller has a substitute for the cache, such as a factory.</summary>
    OptionalRead,

    /// <summary>A scan, or the explanation of a key.</summary>
    Listing,

    /// <summary>A write or removal.</summary>
    Write,

    /// <summary>A write of a value that can be computed again, which a later removal can therefore replace.</summary>
    ReplayableWrite,

    /// <summary>Any other call whose caller goes on without it, such as a request for a load lease.</summary>
    Optional,
}

/// <summary>What happens to a call.</summary>
internal enum Admission
{
    /// <summary>The call uses the cache.</summary>
    Serve,

    /// <summary>The call misses. If the node has a loader, its result is returned but not stored.</summary>
    RunUncached,

    /// <summary>The call waits a limited time for another phase, and otherwise fails.</summary>
    Wait,

    /// <summary>The call returns without its effect, and is replayed as a removal.</summary>
    Defer,

    /// <summary>The call fails with <see cref="CacheFailure.NotJoined"/>.</summary>
    Fail,
}
