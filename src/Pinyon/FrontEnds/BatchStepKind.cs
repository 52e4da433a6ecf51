namespace Pinyon.FrontEnds;

/// <summary>Specifies how a step of a batch call is ordered relative to the batch's factory.</summary>
internal enum BatchStepKind
{
    /// <summary>
    /// The step can find more keys to load, and waits for no other caller. The factory starts after it has finished.
    /// </summary>
    Preparation,

    /// <summary>The step calls the factory.</summary>
    Factory,

    /// <summary>The step can execute at the same time as the factory.</summary>
    Independent,

    /// <summary>
    /// The step serves keys that are waiting for the factory, so it neither pauses nor resumes them. It executes
    /// shortly after its first request.
    /// </summary>
    Background,
}
