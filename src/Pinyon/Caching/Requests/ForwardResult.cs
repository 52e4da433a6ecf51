namespace Pinyon.Requests;

/// <summary>The result of forwarding some <see cref="BatchItem"/>s to their owners.</summary>
/// <param name="Outcomes">The items' outcomes in request order, unless <see cref="IsAnsweredByFrames"/>.</param>
/// <param name="IsAnsweredByFrames">Whether shared frames have written every result into its item.</param>
internal readonly record struct ForwardResult(ItemOutcome[] Outcomes, bool IsAnsweredByFrames = false)
{
    public static ForwardResult AnsweredByFrames => new([], IsAnsweredByFrames: true);
}
