namespace Pinyon.Messages;

/// <summary>Handles the requests of one client's connection. Dispose it when the connection closes.</summary>
internal interface IClientNodeSession : IPeerHandler, IDisposable;
