namespace Pinyon.Diagnostics;

/// <summary>Separates the normal events of a start from faults, which alone are logged as warnings.</summary>
internal static class StartupTolerance
{
    /// <summary>How long a starting node may lack its members or its database before it logs a warning.</summary>
    public static readonly TimeSpan Duration = TimeSpan.FromSeconds(15);
}
