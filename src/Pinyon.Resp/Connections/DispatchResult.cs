namespace Pinyon.Resp.Connections;

/// <summary>The outcome of <see cref="CommandDispatcher.DispatchNext"/>.</summary>
internal enum DispatchResult
{
    /// <summary>The command has run, is pending, or has been answered with an error.</summary>
    Dispatched,

    /// <summary>The input has no complete command.</summary>
    NeedsInput,

    /// <summary>The command remains in the input, because it has to wait or the connection is closing.</summary>
    Blocked,
}
