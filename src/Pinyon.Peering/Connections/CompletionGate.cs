namespace Pinyon.Peering.Connections;

/// <summary>
/// Holds back the replies to the requests that a handler sends, such as to a replica, until the handler has suspended.
/// The same applies to the arrival of the handler's own request body.
/// </summary>
/// <remarks>
/// If a reply arrived while the handler's awaits were still being registered, .NET would resume the handler on the
/// thread pool. The pool may be blocked, and the member that waits for the handler would then time out.
/// </remarks>
internal sealed class CompletionGate
{
    [ThreadStatic]
    private static bool _isInHandler;

    [ThreadStatic]
    private static CompletionGate? _current;

    private readonly List<ICompletion> _held = [];
    private bool _isOpen;

    /// <summary>The gate for a request that this thread sends now, or null outside a handler.</summary>
    public static CompletionGate? Current => _isInHandler ? _current ??= new CompletionGate() : null;

    /// <summary>Records that this thread starts or resumes a handler.</summary>
    public static void EnterHandler() => _isInHandler = true;

    /// <summary>Records that the handler has suspended or ended, and delivers the replies that have arrived.</summary>
    public static void ExitHandler()
    {
        _isInHandler = false;
        if (_current is not { } gate) return;
        _current = null;
        lock (gate._held) gate._isOpen = true;
        foreach (ICompletion completion in gate._held) completion.Complete();
    }

    /// <summary>Starts or resumes a handler on this thread. A nested call shares the outer call's gate.</summary>
    public static void RunHandler(Action run)
    {
        bool isNested = _isInHandler;
        EnterHandler();
        try
        {
            run();
        }
        finally
        {
            if (!isNested) ExitHandler();
        }
    }

    /// <summary>Takes a completion, unless the handler has already suspended.</summary>
    public bool TryHold(ICompletion completion)
    {
        lock (_held)
        {
            if (!_isOpen) _held.Add(completion);
            return !_isOpen;
        }
    }
}
