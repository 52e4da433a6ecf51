using Grpc.Core;

namespace Pinyon.TestKit.Network;

/// <summary>The server-side context of a simulated bulk call.</summary>
/// <param name="call">The client's options.</param>
/// <param name="leaving">Cancelled when the client cancels the call or the connection breaks.</param>
internal sealed class SimulatedCallContext(CallOptions call, CancellationToken leaving) : ServerCallContext
{
    protected override string MethodCore => "";

    protected override string HostCore => "";

    protected override string PeerCore => "";

    protected override DateTime DeadlineCore => call.Deadline ?? DateTime.MaxValue;

    protected override Metadata RequestHeadersCore => Metadata.Empty;

    protected override CancellationToken CancellationTokenCore => leaving;

    protected override Metadata ResponseTrailersCore { get; } = [];

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore => new(null, []);

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException();

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;
}
