namespace Pinyon.Server.Grpc.Calls;

/// <summary>The kind of reservation that a gRPC method needs in addition to the memory of its request.</summary>
internal enum MemoryUse
{
    None,
    BatchRead,
    BatchWrite,
    ScanPage,
}
