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

/// <summary>gRPC's reflection, so that tools such as grpcurl know the services of the port.</summary>
/// <remarks>
/// Its package finds services by .NET's reflection and cannot be trimmed. A native build leaves it out: PinyonNative
/// in the project file.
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
    // The bulk service has no generated class by which the package would find it.
    private static Google.Protobuf.Reflection.ServiceDescriptor[] Known =>
        [.. BulkReflection.Descriptor.Services, Health.Descriptor, ServerReflection.Descriptor];

    public static void AddTo(IServiceCollection services)
    {
        // Made at the first call: most nodes never get one, and need not build the descriptors.
        services.AddSingleton(static _ => new ReflectionServiceImpl(Known));
        services.AddSingleton(static _ => new ReflectionV1ServiceImpl(Known));
        services.AddGrpcReflection();
    }

    public static void Map(IEndpointRouteBuilder endpoints) => endpoints.MapGrpcReflectionService();
#endif
}
