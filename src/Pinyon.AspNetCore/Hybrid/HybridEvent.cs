namespace Pinyon;

/// <summary>Something that happened in this instance of a <c>HybridCache</c>.</summary>
/// <param name="Kind">What happened.</param>
/// <param name="Key">To which key.</param>
/// <param name="Exception">The cause of a failure, if it has one.</param>
public readonly record struct HybridEvent(HybridEventKind Kind, string Key, Exception? Exception = null);
