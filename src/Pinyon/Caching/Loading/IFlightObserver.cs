namespace Pinyon.Loading;

/// <summary>
/// Receives notifications about completed loads. The methods run on the thread that completes the load, and must not
/// block or throw.
/// </summary>
internal interface IFlightObserver
{
    /// <summary>Called after a load's result has been stored, and before the waiting callers receive it.</summary>
    void OnStored(Flight flight);

    /// <summary>Called after one call of the loader has ended and the loads of all its keys have completed.</summary>
    void OnCompleted(IReadOnlyList<Flight> flights);
}
