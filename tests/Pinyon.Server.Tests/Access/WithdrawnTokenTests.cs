using Grpc.Core;
using Pinyon.Server.Access;
using Pinyon.Server.Tests.Grpc;
using Pinyon.V1;
using static Pinyon.Server.Tests.Grpc.GrpcCalls;

namespace Pinyon.Server.Tests.Access;

/// <summary>Tests the requests that are running while their token is removed from the token file.</summary>
[Trait("Tier", "integration")]
public sealed class WithdrawnTokenTests
{
    [Fact]
    public async Task Revoking_a_token_aborts_its_waiting_requests_but_no_others()
    {
        (string withdrawn, string withdrawnLine) = TokenList.Generate("withdrawn", "read,write");
        (string kept, string keptLine) = TokenList.Generate("kept", "read,write");
        await using var server = new GrpcServer { Flags = ["--tokens", "tokens", "--insecure-peers"] };
        server.Machine.WithFile("tokens", $"{withdrawnLine}\n{keptLine}");
        await server.InitializeAsync();
        var lease = new GetRequest { Key = Bytes("k"), Lease = Seconds(8) };
        await server.Client.GetAsync(lease, As(kept));
        using var http = new HttpClient { BaseAddress = new Uri($"http://127.0.0.1:{server.HttpPort}") };
        http.DefaultRequestHeaders.Authorization = new("Bearer", withdrawn);
        Task request = http.GetStringAsync("v1/groups/default/keys/k?lease=8s", Cancellation);
        using AsyncUnaryCall<GetResponse> call = server.Client.GetAsync(lease, As(withdrawn));
        using AsyncUnaryCall<GetResponse> other = server.Client.GetAsync(lease, As(kept));

        server.Machine.WithFile("tokens", keptLine);

        await Should.ThrowAsync<RpcException>(call.ResponseAsync);
        await Should.ThrowAsync<HttpRequestException>(request);
        await server.Client.SetAsync(new SetRequest { Key = Bytes("k") }, As(kept));
        await other;

        static CallOptions As(string token) => Options.WithHeaders([new("authorization", $"Bearer {token}")]);
    }
}
