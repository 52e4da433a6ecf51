namespace Pinyon.TestKit.Histories;

/// <summary>The result that the client received.</summary>
internal enum OperationOutcome
{
    /// <summary>The operation took effect between its start and its end.</summary>
    Acknowledged,

    /// <summary>The operation did not take effect, and never will.</summary>
    Failed,

    /// <summary>The operation may take effect at any time after its start, or never.</summary>
    Unknown,
}
