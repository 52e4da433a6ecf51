namespace Pinyon.Timing;

/// <summary>A connection to a member whose outgoing frames a <see cref="WriteCoalescer"/> can delay.</summary>
internal interface IFlushable
{
    /// <summary>Starts sending the delayed frames.</summary>
    void Flush();
}
