namespace Pinyon.Peering.Connections;

/// <summary>
/// Resumes code that has waited for a frame. That code may block, so the connection's driver decides where it runs.
/// </summary>
internal interface ICompletion
{
    /// <summary>
    /// Whether the waiting caller is synchronous and blocks its own thread. <see cref="Complete"/> then only wakes that
    /// thread, and never runs the caller's code.
    /// </summary>
    bool IsBlocking => false;

    /// <summary>Runs the waiting code on the current thread.</summary>
    void Complete();
}
