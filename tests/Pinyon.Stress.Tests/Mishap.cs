namespace Pinyon.Stress.Tests;

/// <summary>The one thing that goes wrong in a stress test. A mix of mishaps would hide the faults of each.</summary>
public enum Mishap
{
    /// <summary>Callers compute for 0.2 ms between calls, so that their turn outlasts its time slice.</summary>
    Compute,

    /// <summary>Callers cancel their calls, at once or from another thread.</summary>
    Cancel,

    /// <summary>Callers block on their calls, and loaders and factories block their threads.</summary>
    Block,

    /// <summary>The memory of keys and values throws, as do buffer writers, loaders and factories.</summary>
    Throw,

    /// <summary>Callers overwrite their buffers as soon as a call has ended, even by cancellation.</summary>
    Overwrite,

    /// <summary>I/O threads and loaders stall for one request timeout, so that replies race with timers.</summary>
    TimeOut,

    /// <summary>The connections of members and clients are reset.</summary>
    Disconnect,

    /// <summary>A further member keeps joining and leaving.</summary>
    JoinAndLeave,
}
