using Google.Protobuf.Reflection;
using Pinyon.Server.Access;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>A method of the gRPC port, with the facts that are needed before its request is read.</summary>
/// <param name="Descriptor">The method's declaration.</param>
/// <param name="Permissions">
/// The permissions that the method needs. <see cref="ClientPermissions.None"/> requires any valid token, and null
/// requires no token.
/// </param>
/// <param name="Memory">The reservation that the method needs.</param>
internal sealed record GrpcMethod(
    MethodDescriptor Descriptor, ClientPermissions? Permissions, MemoryUse Memory = MemoryUse.None)
{
    /// <summary>The maximum size of a message in bytes. It is also the default limit of most gRPC clients.</summary>
    public const int MaxMessageBytes = 4 << 20;

    /// <summary>The maximum size of a request that needs no token, in bytes.</summary>
    public const int MaxAnonymousMessageBytes = 1 << 10;

    /// <summary>The name of the service and the method, such as <c>pinyon.v1.Cache/Get</c>.</summary>
    public string FullName { get; } = $"{Descriptor.Service.FullName}/{Descriptor.Name}";

    /// <summary>
    /// The field of the request that the method reads from <see cref="GrpcCall.Value"/> instead, or null.
    /// </summary>
    public FieldDescriptor? ValueField { get; init; }

    public int MaxRequestBytes => Permissions is null ? MaxAnonymousMessageBytes : MaxMessageBytes;
}

/// <summary>The kind of reservation that a gRPC method needs in addition to the memory of its request.</summary>
internal enum MemoryUse
{
    None,
    BatchRead,
    BatchWrite,
    ScanPage,
}
