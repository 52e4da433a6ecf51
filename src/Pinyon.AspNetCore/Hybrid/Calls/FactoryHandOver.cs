using System.Runtime.CompilerServices;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Awaits a caller's wait for a load, and then gives the thread to the load's factory.</summary>
/// <remarks>
/// The factory starts only after the caller has been suspended. If it blocks, the caller can therefore still time out,
/// on another thread.
/// </remarks>
/// <param name="wait">The caller's wait.</param>
/// <param name="factoryStart">Starts the factory, or is null if the factory needs no thread from this caller.</param>
internal readonly struct FactoryHandOver(ValueTask<bool> wait, TaskCompletionSource? factoryStart)
    : ICriticalNotifyCompletion
{
    private readonly ValueTaskAwaiter<bool> _wait = wait.GetAwaiter();

    public bool IsCompleted => factoryStart is null && _wait.IsCompleted;

    public FactoryHandOver GetAwaiter() => this;

    public bool GetResult() => _wait.GetResult();

    public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation)
    {
        // This struct is a field of the caller's state machine, which clears it when it resumes.
        TaskCompletionSource? start = factoryStart;
        _wait.UnsafeOnCompleted(continuation);
        start?.SetResult();
    }
}
