using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
#if !PINYON_NATIVE
using Grpc.Health.V1;
using Grpc.Reflection;
using Grpc.Reflection.V1Alpha;
using Microsoft.AspNetCore.Builder;
using Pinyon.Peering.Wire;
#endif

namespace Pinyon.Peering.Port;

/// <summary>
/// Adds gRPC server reflection to the peer port, so that tools such as grpcurl can discover its services.
/// </summary>
/// <remarks>
/// The reflection package uses .NET reflection and cannot be trimmed, so native builds omit it (see <c>PinyonNative</c>
/// in the project file).
/// </remarks>
internal static class PeerReflection
{
#if PINYON_NATIVE
    public static void AddTo(IServiceCollection services)
    {
    }

    public static void Map(IEndpointRouteBuilder endpoints)
    {
    }
#else
    // The services are listed explicitly, because the bulk service has no generated base class for the reflection
    // package to discover.
    private static Google.Protobuf.Reflection.ServiceDescriptor[] ServiceDescriptors =>
        [.. BulkReflection.Descriptor.Services, Health.Descriptor, ServerReflection.Descriptor];

    public static void AddTo(IServiceCollection services)
    {
        // Create the services lazily. Most nodes never receive a reflection call, and need not build the descriptors.
        services.AddSingleton(static _ => new ReflectionServiceImpl(ServiceDescriptors));
        services.AddSingleton(static _ => new ReflectionV1ServiceImpl(ServiceDescriptors));
        services.AddGrpcReflection();
    }

    public static void Map(IEndpointRouteBuilder endpoints) => endpoints.MapGrpcReflectionService();
#endif
}
