namespace Pinyon.Server.Admin;

/// <summary>
/// The JSON response of <c>/explainz/{group}/{key}</c>, which describes where a key is stored and the state of its
/// entry.
/// </summary>
internal sealed record ExplainReport
{
    public required int Slot { get; init; }

    public required string Owner { get; init; }

    /// <summary>
    /// The names of the members that would serve the key if its owner were unreachable, in order of preference.
    /// </summary>
    public required IReadOnlyList<string> FallbackNodes { get; init; }

    public required bool Found { get; init; }

    /// <summary>The version of the key's entry, or 0 if there is no entry.</summary>
    public required ulong Version { get; init; }

    public required long? AgeMilliseconds { get; init; }

    /// <summary>The entry's remaining time to live in milliseconds, or null if the entry does not expire.</summary>
    public required long? TimeToLiveMilliseconds { get; init; }

    /// <summary>Whether the key is a hot key, that is, one of the most frequently read keys on its owner.</summary>
    public required bool Hot { get; init; }

    /// <summary>
    /// The names of the members that the key's owner currently allows to serve the key from their local near cache (the
    /// holders of a read lease).
    /// </summary>
    public required IReadOnlyList<string> LeaseHolders { get; init; }

    /// <summary>
    /// The names of the members that store a replica of the key. They are the first members in
    /// <see cref="FallbackNodes"/>.
    /// </summary>
    public required IReadOnlyList<string> Replicas { get; init; }

    public static ExplainReport Create(KeyExplanation key) => new()
    {
        Slot = key.Slot,
        Owner = key.Owner.Name,
        FallbackNodes = [.. key.FallbackNodes.Select(member => member.Name)],
        Found = key.IsFound,
        Version = key.Version,
        AgeMilliseconds = (long?)key.Age?.TotalMilliseconds,
        TimeToLiveMilliseconds = (long?)key.TimeToLive?.TotalMilliseconds,
        Hot = key.IsHot,
        LeaseHolders = key.LeaseHolders,
        Replicas = [.. key.Replicas.Select(member => member.Name)],
    };
}
