using System.Net;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Net.Client;
using Grpc.Reflection.V1;
using Pinyon.Server.Access;
using Pinyon.Server.Grpc;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;
using ServingStatus = Grpc.Health.V1.HealthCheckResponse.Types.ServingStatus;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Tests the configuration of the gRPC port, its tokens, TLS, health checks and reflection.</summary>
public sealed class GrpcPortTests
{
    private static readonly Marshaller<byte[]> RawBytes = new(bytes => bytes, bytes => bytes);

    [Fact]
    public void The_gRPC_port_is_off_by_default_and_must_differ_from_the_HTTP_port()
    {
        using var machine = new TestMachine();

        machine.OptionsOf().Grpc.ShouldBeNull();
        machine.ErrorsOf("--grpc", "8080").ShouldHaveSingleItem().ShouldContain("both use port 8080");
        $"{machine.WithVariable("PINYON__GRPC", "9627").OptionsOf().Grpc}".ShouldBe("127.0.0.1:9627");
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Each_kind_of_token_can_call_only_the_documented_methods()
    {
        string[] scopes = ["read:other", "write:other", "admin:other", "read,write,admin:default", "admin"];
        var tokens = scopes.ToDictionary(scope => scope, scope => TokenList.Generate("test", scope));
        await using var server = new GrpcServer { Flags = ["--tokens", "tokens", "--insecure-peers"] };
        server.Machine.WithFile("tokens", string.Join('\n', tokens.Values.Select(token => token.Line)));
        await server.InitializeAsync();
        string[] reads = ["Get", "Download", "BatchGet", "ListKeys", "ListEntries"];

        foreach (MethodDescriptor method in Cache.Descriptor.Methods)
        {
            string[] expected = method.Name switch
            {
                "ListGroups" => scopes,
                "ListMembers" => ["admin"],
                "Explain" => ["admin:other", "admin"],
                _ => reads.Contains(method.Name) ? ["read:other"] : ["write:other"],
            };
            (await CallAsync(server, method, token: null)).ShouldBe(StatusCode.Unauthenticated, method.Name);
            (await CallAsync(server, method, "wrong")).ShouldBe(StatusCode.Unauthenticated, method.Name);
            foreach (string scope in scopes)
            {
                StatusCode status = await CallAsync(server, method, tokens[scope].Token);
                bool isAllowed = status is not StatusCode.PermissionDenied;
                isAllowed.ShouldBe(expected.Contains(scope), $"{method.Name} {scope}");
                status.ShouldNotBe(StatusCode.Unimplemented);
            }
        }

        CallOptions reader = WithToken(tokens["read:other"].Token);
        await server.Client.GetAsync(new() { Group = "other", Key = Bytes("k"), Lease = Seconds(1) }, reader)
            .ShouldFailAsync(StatusCode.PermissionDenied, "permission_denied");
        await server.Client.GetAsync(new() { Group = "none", Key = Bytes("k") }, reader)
            .ShouldFailAsync(StatusCode.PermissionDenied, "permission_denied");
        GroupStatus group = (await server.Client.ListGroupsAsync(new(), reader)).Groups.ShouldHaveSingleItem();
        (group.Name, group.Statistics).ShouldBe(("other", null));
        var health = new Health.HealthClient(server.Channel);
        (await health.CheckAsync(new(), Options)).Status.ShouldBe(ServingStatus.Serving);
    }

    [Fact]
    public async Task The_gRPC_port_uses_TLS_when_an_HTTP_certificate_is_configured()
    {
        using var authority = new TestAuthority();
        using X509Certificate2 certificate = authority.Issue("localhost");
        await using var server = new GrpcServer { Flags = ["--http-cert", "cert.pem", "--http-key", "key.pem"] };
        server.Machine.WithFile("cert.pem", certificate.ExportCertificatePem())
            .WithFile("key.pem", certificate.GetECDsaPrivateKey()!.ExportPkcs8PrivateKeyPem());
        await server.InitializeAsync();
        using SocketsHttpHandler handler = CreateHandler();
        var address = new Uri($"https://127.0.0.1:{server.Port}");
        using var channel = GrpcChannel.ForAddress(address, new GrpcChannelOptions { HttpHandler = handler });
        var cache = new Cache.CacheClient(channel);
        ByteString value = RandomBytes(1 << 20);

        await cache.SetAsync("k", value);

        (await cache.GetAsync("k"))!.Value.Equals(value).ShouldBeTrue();
        await Should.ThrowAsync<RpcException>(server.Client.GetAsync("k"));
        using var http = new HttpClient(CreateHandler());
        using HttpResponseMessage refusal = await http.GetAsync(address, Cancellation);
        refusal.StatusCode.ShouldBe(HttpStatusCode.BadRequest);
        await Wait.UntilAsync(() => server.CallCount == 0);

        SocketsHttpHandler CreateHandler() => new()
        {
            SslOptions = { RemoteCertificateValidationCallback = (_, shown, _, _) => certificate.Equals(shown) },
        };
    }

    [Fact]
    public async Task Shutdown_ends_a_health_watch_and_a_call_that_waits_for_a_lease()
    {
        await using var server = new GrpcServer { Flags = ["--drain-timeout", "5m"] };
        await server.InitializeAsync();
        var health = new Health.HealthClient(server.Channel);
        (await Should.ThrowAsync<RpcException>(health.CheckAsync(new() { Service = "other" }, Options).ResponseAsync))
            .StatusCode.ShouldBe(StatusCode.NotFound);
        var lease = new GetRequest { Key = Bytes("k"), Lease = Seconds(60) };
        await server.Client.GetAsync(lease, Options);
        await Wait.UntilAsync(() => server.CallCount == 0);
        using AsyncUnaryCall<GetResponse> waiter = server.Client.GetAsync(lease, Options);
        using var watch = health.Watch(new() { Service = "pinyon.v1.Cache" }, Options);
        (await NextAsync()).ShouldBe(ServingStatus.Serving);
        await Wait.UntilAsync(() => server.CallCount == 2);

        server.App.Lifetime.StopApplication();
        (await NextAsync()).ShouldBe(ServingStatus.NotServing);
        (await server.Client.GetAsync("k")).ShouldBeNull("a draining node still serves");
        await server.App.StopAsync(Cancellation).WaitAsync(TimeSpan.FromSeconds(30), TimeProvider.System, Cancellation);

        await NextAsync().ShouldFailAsync(StatusCode.Unavailable, "shutting_down");
        await waiter.ShouldFailAsync(StatusCode.Unavailable, "shutting_down");

        async Task<ServingStatus> NextAsync()
        {
            await watch.ResponseStream.MoveNext(Cancellation);
            return watch.ResponseStream.Current.Status;
        }
    }

    [Fact]
    public async Task Reflection_returns_the_proto_file_of_the_cache_service_and_its_import()
    {
        await using var server = new GrpcServer();
        await server.InitializeAsync();
        using var call = new ServerReflection.ServerReflectionClient(server.Channel).ServerReflectionInfo(Options);

        await call.RequestStream.WriteAsync(new() { FileContainingSymbol = "pinyon.v1.Cache" }, Cancellation);

        await call.ResponseStream.MoveNext(Cancellation);
        call.ResponseStream.Current.FileDescriptorResponse.FileDescriptorProto
            .Select(file => FileDescriptorProto.Parser.ParseFrom(file).Name)
            .ShouldBe(["pinyon/v1/cache.proto", "google/protobuf/duration.proto"], ignoreOrder: true);
    }

    [Fact]
    public void The_reference_page_lists_the_actual_gRPC_status_of_each_error_code()
    {
        string[] httpOnly = ["path_not_found", "method_not_allowed", "lease_refused", "condition_failed"];
        string[] rows = File.ReadAllLines(Path.Combine(GeneratedPage.Root(), "docs", "server", "grpc.md"));

        foreach (Api.ApiError error in Api.ApiError.All.Where(error => !httpOnly.Contains(error.Code)))
        {
            string? row = Array.Find(
                rows, row => row.StartsWith("| `", StringComparison.Ordinal) && row.Contains($"`{error.Code}`"));
            row.ShouldNotBeNull(error.Code).Split('`')[1].Replace("_", "")
                .ShouldBe($"{GrpcErrorMapper.GetStatusCode(error)}".ToUpperInvariant());
        }
    }

    private static CallOptions WithToken(string? token) =>
        token is null ? Options : Options.WithHeaders(new Metadata { { "authorization", $"Bearer {token}" } });

    /// <summary>Calls a method with a request that names only the group <c>other</c>, and returns the status.</summary>
    private static async Task<StatusCode> CallAsync(GrpcServer server, MethodDescriptor method, string? token)
    {
        IMessage request = method.InputType.Parser.ParseFrom(ByteString.Empty);
        method.InputType.FindFieldByName("group")?.Accessor.SetValue(request, "other");
        if (request is UploadRequest upload) upload.Header = new UploadHeader { Group = "other" };
        var raw = new Method<byte[], byte[]>(MethodType.Unary, "pinyon.v1.Cache", method.Name, RawBytes, RawBytes);
        try
        {
            await server.Channel.CreateCallInvoker().AsyncUnaryCall(raw, null, WithToken(token), request.ToByteArray());
            return StatusCode.OK;
        }
        catch (RpcException error)
        {
            return error.StatusCode;
        }
    }
}
