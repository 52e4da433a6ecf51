namespace Pinyon.Requests;

/// <summary>The result of forwarding some <see cref="BatchItem"/>s to their owners.</summary>
/// <param name="Outcomes">The items' outcomes in request order, or none if <see cref="IsAnsweredByFrames"/>.</param>
/// <param name="IsAnsweredByFrames">
/// Whether the items travelled in shared frames. Each item then already holds its own result.
/// </param>
internal readonly record struct ForwardResult(ItemOutcome[] Outcomes, bool IsAnsweredByFrames = false)
{
    public static ForwardResult AnsweredByFrames => new([], IsAnsweredByFrames: true);
}
