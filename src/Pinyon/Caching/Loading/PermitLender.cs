namespace Pinyon.Loading;

/// <summary>
/// Lets a running loader lend its permit to the loads of its own group that it waits for, one load at a time.
/// </summary>
/// <remarks>
/// Without the loan, loaders that hold all permits would wait for loads that cannot start. Releasing the permit instead
/// would admit further loaders, each of which holds a thread or a connection while it waits.
/// </remarks>
/// <param name="limiter">The limiter that has granted the permit.</param>
/// <param name="depth">The number of loaders in the chain of reads that ends with this one.</param>
internal sealed class PermitLender(LoadLimiter limiter, int depth)
{
    /// <summary>The length of the longest chain of loaders, which ends an endless recursion.</summary>
    public const int MaxDepth = 256;

    private static readonly AsyncLocal<PermitLender?> Current = new();

    private readonly OrderedLock _lock = new();
    private readonly LoadLimiter _limiter = limiter;
    private Task _allReturned = Task.CompletedTask;
    private volatile bool _hasEnded;

    public ushort Depth => (ushort)depth;

    /// <summary>Whether the loader has ended, so that the work that it has left running has no permit.</summary>
    public bool HasEnded => _hasEnded;

    /// <summary>Returns the lender of the loader that runs the calling code, if its permit is from a limiter.</summary>
    public static PermitLender? Find(LoadLimiter limiter) =>
        Current.Value is { HasEnded: false } lender && lender._limiter == limiter ? lender : null;

    /// <summary>Marks the calling async method, and all work that it starts, as a part of this loader.</summary>
    /// <exception cref="InvalidOperationException">The chain of loaders is too long.</exception>
    public void Enter() => Current.Value = depth <= MaxDepth
        ? this
        : throw new InvalidOperationException($"More than {MaxDepth} loaders wait for each other in a chain of reads.");

    public void End() => _hasEnded = true;

    /// <summary>Requests the permit. The caller must dispose the loan, even if it never becomes available.</summary>
    public PermitLoan RequestLoan()
    {
        using (_lock.Enter())
        {
            var loan = new PermitLoan(_allReturned);
            _allReturned = Task.WhenAll(_allReturned, loan.Returned);
            return loan;
        }
    }

    /// <summary>Calls <paramref name="borrow"/> once the permit is free, and takes it back after a task.</summary>
    public async Task LendAsync(Action borrow, Task until)
    {
        using PermitLoan loan = RequestLoan();
        await loan.Available;
        if (!HasEnded && !until.IsCompleted) borrow();
        await until.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }
}

/// <summary>One turn with the permit of a <see cref="PermitLender"/>.</summary>
/// <param name="available">Completes when all earlier loans have been returned.</param>
internal sealed class PermitLoan(Task available) : IDisposable
{
    private readonly TaskCompletionSource _returned = new();

    public Task Available => available;

    public Task Returned => _returned.Task;

    public void Dispose() => _returned.TrySetResult();
}
