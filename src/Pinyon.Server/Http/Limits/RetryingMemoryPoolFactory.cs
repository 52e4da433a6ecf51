using System.Buffers;
using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Makes Kestrel's pools of pinned socket buffers allocate as <see cref="ByteArrays"/> does. A refused buffer would
/// close its connection.
/// </summary>
internal sealed class RetryingMemoryPoolFactory(IMemoryPoolFactory<byte> inner) : IMemoryPoolFactory<byte>
{
    /// <summary>Wraps the factory that Kestrel has registered.</summary>
    public static void AddTo(IServiceCollection services)
    {
        ServiceDescriptor kestrel = services.Last(static each => each.ServiceType == typeof(IMemoryPoolFactory<byte>));
        services.AddSingleton<IMemoryPoolFactory<byte>>(provider => new RetryingMemoryPoolFactory(
            (IMemoryPoolFactory<byte>)(kestrel.ImplementationFactory?.Invoke(provider)
                ?? ActivatorUtilities.CreateInstance(provider, kestrel.ImplementationType!))));
    }

    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new Pool(inner.Create(options));

    private sealed class Pool(MemoryPool<byte> inner) : MemoryPool<byte>
    {
        public override int MaxBufferSize => inner.MaxBufferSize;

        public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => ByteArrays.AllocateWithRetry(
            static request => request.Pool.Rent(request.Bytes), (Pool: inner, Bytes: minBufferSize));

        protected override void Dispose(bool disposing)
        {
            if (disposing) inner.Dispose();
        }
    }
}
