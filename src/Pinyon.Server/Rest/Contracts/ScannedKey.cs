namespace Pinyon.Server.Rest.Contracts;

/// <summary>A key that a scan has found.</summary>
internal sealed record ScannedKey : KeyedItem;
