using System.Collections.Frozen;
using Grpc.Health.V1;
using Pinyon.Server.Access;
using Pinyon.Server.Grpc.Calls;
using Pinyon.V1;
using ReflectionV1 = Grpc.Reflection.V1.ServerReflection;
using ReflectionV1Alpha = Grpc.Reflection.V1Alpha.ServerReflection;

namespace Pinyon.Server.Grpc;

/// <summary>The table of the methods that the gRPC port serves. A method without a row cannot be called.</summary>
internal static class GrpcMethods
{
    public static IReadOnlyList<GrpcMethod> All { get; } =
    [
        Row("Get", ClientPermissions.Read),
        Row("Set", ClientPermissions.Write) with { ValueField = SetRequest.Descriptor.FindFieldByName("value") },
        Row("Delete", ClientPermissions.Write),
        Row("Increment", ClientPermissions.Write),
        Row("UpdateExpiration", ClientPermissions.Write),
        Row("ReleaseLease", ClientPermissions.Write),
        Row("Download", ClientPermissions.Read),
        Row("Upload", ClientPermissions.Write) with { ValueField = UploadRequest.Descriptor.FindFieldByName("data") },
        Row("BatchGet", ClientPermissions.Read, MemoryUse.BatchRead),
        Row("BatchSet", ClientPermissions.Write, MemoryUse.BatchWrite),
        Row("BatchDelete", ClientPermissions.Write, MemoryUse.BatchWrite),
        Row("ListKeys", ClientPermissions.Read, MemoryUse.ScanPage),
        Row("ListEntries", ClientPermissions.Read, MemoryUse.ScanPage),
        Row("Invalidate", ClientPermissions.Write),
        Row("Clear", ClientPermissions.Write),
        Row("Explain", ClientPermissions.Admin),
        Row("ListGroups", ClientPermissions.None),
        Row("ListMembers", ClientPermissions.Admin),
        new(Health.Descriptor.FindMethodByName("Check"), Permissions: null),
        new(Health.Descriptor.FindMethodByName("Watch"), Permissions: null),
        new(ReflectionV1.Descriptor.Methods[0], Permissions: null),
        new(ReflectionV1Alpha.Descriptor.Methods[0], Permissions: null),
    ];

    /// <summary>The methods by the path of their HTTP/2 requests.</summary>
    public static FrozenDictionary<string, GrpcMethod> ByPath { get; } =
        All.ToFrozenDictionary(method => $"/{method.FullName}", StringComparer.Ordinal);

    private static GrpcMethod Row(string name, ClientPermissions permissions, MemoryUse memory = MemoryUse.None) =>
        new(Cache.Descriptor.FindMethodByName(name), permissions, memory);
}
