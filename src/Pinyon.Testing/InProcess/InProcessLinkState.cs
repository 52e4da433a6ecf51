namespace Pinyon.Testing.InProcess;

/// <summary>The state of a simulated one-way network link in <see cref="InProcessTransport"/>.</summary>
internal enum InProcessLinkState
{
    /// <summary>The link delivers messages normally.</summary>
    Up,

    /// <summary>The link refuses connections, as if no process were listening.</summary>
    Refused,

    /// <summary>The link drops messages silently, so the sender never gets a reply.</summary>
    Silent,

    /// <summary>The link holds messages until its state changes, as if a process were paused.</summary>
    Held,
}
