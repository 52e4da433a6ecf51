namespace Pinyon.Server;

/// <summary>Work that begins when the node answers clients, and ends before it hands its entries over.</summary>
internal interface ICompanion
{
    /// <param name="cancellationToken">Cancelled when the node is to stop.</param>
    Task RunAsync(CancellationToken cancellationToken);
}
