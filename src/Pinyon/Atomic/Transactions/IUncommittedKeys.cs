using Pinyon.Values;

namespace Pinyon.Transactions;

/// <summary>The keys that a transaction has written so far, with which it can correct a list of stored keys.</summary>
internal interface IUncommittedKeys
{
    /// <summary>Whether the transaction has removed all stored keys.</summary>
    bool IsCleared { get; }

    IEnumerable<UncommittedKey> WrittenKeys { get; }

    /// <summary>Returns the state of a key, or null if the transaction has not written the key.</summary>
    UncommittedKey? FindWritten(ReadOnlyMemory<byte> key);
}

/// <summary>The state of a key that a transaction has written.</summary>
/// <param name="Key">The key.</param>
/// <param name="IsStored">Whether the store has an entry for the key, apart from the transaction.</param>
/// <param name="Type">The type of the entry that the commit will store, or null for a removal.</param>
internal readonly record struct UncommittedKey(CacheKey Key, bool IsStored, EntryType? Type);
