namespace Pinyon.Store;

/// <summary>
/// The exception that is thrown when a store's budget exceeds the memory that is available on the machine or in the
/// process's container.
/// </summary>
/// <param name="message">
/// A message that states the available memory, the source of that limit, and the option that exceeds it.
/// </param>
internal sealed class MemoryNotAvailableException(string message) : InvalidOperationException(message);
