namespace Pinyon.Server.Http;

/// <summary>
/// A connection feature that signals when the client has finished sending. The client has then usually disconnected,
/// but it may only have half-closed the connection; see <see cref="HalfCloseMiddleware"/>.
/// </summary>
/// <param name="Ended">Cancelled when no more data will arrive on the connection.</param>
internal sealed record ClientInput(CancellationToken Ended);
