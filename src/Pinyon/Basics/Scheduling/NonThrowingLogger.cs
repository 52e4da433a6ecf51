using Microsoft.Extensions.Logging;

namespace Pinyon.Scheduling;

/// <summary>Wraps a logger and suppresses all exceptions that its providers throw.</summary>
/// <remarks>
/// A standard logger rethrows its providers' exceptions. A node logs during view changes and in timer callbacks, where
/// an exception would leave a change half applied or terminate the process. A provider can also block, so the messages
/// of an <see cref="IoThread"/> are written by the thread pool.
/// </remarks>
internal sealed class NonThrowingLogger(ILogger logger) : ILogger
{
    /// <summary>The number of messages that may wait for a provider. Further ones are dropped.</summary>
    public const int MaxQueuedMessages = 1_024;

    private readonly TaskScheduler _queue = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
    private int _queuedMessages;

    public bool IsEnabled(LogLevel logLevel)
    {
        try
        {
            return logger.IsEnabled(logLevel);
        }
        catch (Exception)
        {
            return false;
        }
    }

    public void Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter)
    {
        LockOrder.AssertNoneHeld();
        if (SynchronizationContext.Current is not IoThread)
        {
            Write();
        }
        else if (Volatile.Read(ref _queuedMessages) < MaxQueuedMessages)
        {
            Interlocked.Increment(ref _queuedMessages);
            _ = Task.Factory.StartNew(WriteQueued, CancellationToken.None, TaskCreationOptions.HideScheduler, _queue);
        }

        void WriteQueued()
        {
            Write();
            Interlocked.Decrement(ref _queuedMessages);
        }

        void Write()
        {
            try
            {
                // Box the state, so that the JIT compiler need not compile every provider for each type of state.
                logger.Log<object?>(logLevel, eventId, state, exception, (_, error) => formatter(state, error));
            }
            catch (Exception)
            {
                // Ignore the exception, because a logging failure cannot itself be logged.
            }
        }
    }

    public IDisposable? BeginScope<TState>(TState state)
        where TState : notnull
    {
        try
        {
            return logger.BeginScope(state);
        }
        catch (Exception)
        {
            return null;
        }
    }
}
