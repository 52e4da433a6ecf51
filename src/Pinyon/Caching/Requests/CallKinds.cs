using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// The kinds of call that a front end makes in its group, from which <see cref="PhasePolicy"/> decides what they do
/// while the node cannot use its cluster.
/// </summary>
/// <param name="Read">The kind of a read that runs no loader.</param>
/// <param name="Write">The kind of a write or removal.</param>
/// <param name="Listing">The kind of a scan, or of the explanation of a key.</param>
internal sealed record CallKinds(CallKind Read, CallKind Write, CallKind Listing)
{
    /// <summary>The calls of a front end that has no substitute for the cache.</summary>
    public static CallKinds Required { get; } = new(CallKind.Read, CallKind.Write, CallKind.Listing);

    /// <summary>The calls of a front end that runs a factory if a read fails, but depends on its writes.</summary>
    public static CallKinds OptionalReads { get; } = new(CallKind.OptionalRead, CallKind.Write, CallKind.Optional);

    /// <summary>The calls of a front end that goes on after any failure.</summary>
    public static CallKinds Optional { get; } = new(CallKind.OptionalRead, CallKind.Optional, CallKind.Optional);
}
