using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Grpc.Calls;
using Pinyon.Server.Rest;
using Pinyon.Server.Rest.Cluster;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests how long a very slow client can keep a response, and the permit of a report.</summary>
public sealed class TricklingReaderTests
{
    private readonly FakeTimeProvider _time = new(TimeProvider.System.GetUtcNow());

    [Theory]
    [InlineData(false, 64 << 10, false)]
    [InlineData(false, 4 << 10, true)]
    [InlineData(true, 64 << 10, true)]
    public async Task Only_real_progress_extends_a_call_and_never_that_of_a_report(
        bool isReport, int stepBytes, bool isAborted)
    {
        var pipe = new Pipe();
        await using var transport = new DefaultConnectionContext { Transport = new Duplex(pipe.Reader, pipe.Writer) };
        using Http2CallLimiter.ConnectionQuota quota = new Http2CallLimiter(100).AddConnection();
        using var connection = new GrpcConnection(transport, quota, _time);
        var stream = new Request();
        var context = new DefaultHttpContext();
        context.Features.Set<IHttpResetFeature>(stream);
        context.Features.Set<IHttp2StreamIdFeature>(stream);
        using IDisposable? permit = isReport ? new ReportResponseLimiter().Acquire() : null;
        var call = new GrpcCall(context, connection, _time) { ReportPermit = permit };
        call.BeginSending(2 << 20);

        for (int i = 0; i < 20; i++)
        {
            call.OnSent(stepBytes);
            _time.Advance(TimeSpan.FromSeconds(5));
        }

        stream.IsAborted.ShouldBe(isAborted);
    }

    [Fact]
    public async Task A_REST_report_must_be_read_completely_within_a_minute()
    {
        CancellationToken cancellation = TestContext.Current.CancellationToken;
        await using var server = new GrpcServer { Time = _time };
        await server.InitializeAsync();
        RestOperation members = ActivatorUtilities.CreateInstance<ClusterEndpoints>(server.App.Services).Operations
            .Single(each => each.Method is "GET" && each.Path.EndsWith("members", StringComparison.Ordinal));
        var pipe = new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        var request = new Request();
        var context = new DefaultHttpContext { Response = { Body = pipe.Writer.AsStream() } };
        context.Features.Set<IHttpRequestLifetimeFeature>(request);
        var query = RestQuery.Parse(QueryString.Empty, members.Parameters);
        Task sending = members.Handler(new RestRequest(context, ClientGrant.Unlimited, null!, default, query));
        await pipe.Reader.ReadAsync(cancellation);

        _time.Advance(TimeSpan.FromSeconds(59));
        request.IsAborted.ShouldBeFalse();
        _time.Advance(TimeSpan.FromSeconds(1));

        request.IsAborted.ShouldBeTrue();
        await pipe.Reader.CompleteAsync();
        await sending;
    }

    private sealed record Duplex(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class Request : IHttpResetFeature, IHttp2StreamIdFeature, IHttpRequestLifetimeFeature
    {
        public bool IsAborted { get; private set; }

        public int StreamId => 1;

        public CancellationToken RequestAborted { get; set; }

        public void Reset(int errorCode) => Abort();

        public void Abort() => IsAborted = true;
    }
}
