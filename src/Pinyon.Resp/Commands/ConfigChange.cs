namespace Pinyon.Resp.Commands;

/// <summary>A checked new value of a parameter: the reason why it is refused, or the action that sets it.</summary>
internal sealed record ConfigChange(string? Refusal, Func<Task>? ApplyAsync)
{
    /// <summary>A value that is accepted and changes nothing.</summary>
    public static ConfigChange Ignored { get; } = new(Refusal: null, ApplyAsync: null);

    public static ConfigChange Accept(Action apply) => new(Refusal: null, () =>
    {
        apply();
        return Task.CompletedTask;
    });

    public static ConfigChange Refuse(string reason) => new(reason, ApplyAsync: null);
}
