namespace Pinyon.Membership;

/// <summary>Asks a member directly who it is, for sources that know an address or doubt that a member lives.</summary>
internal interface IMemberProbe
{
    /// <summary>Asks what listens at an address.</summary>
    /// <param name="address">Where peers reach it.</param>
    /// <param name="cancellationToken">Cancels the question.</param>
    /// <returns>
    /// The member there, with its name and instance; null: nothing answered within two seconds, or it is no member of
    /// this cluster.
    /// </returns>
    ValueTask<Member?> AskAsync(HostPort address, CancellationToken cancellationToken);
}
