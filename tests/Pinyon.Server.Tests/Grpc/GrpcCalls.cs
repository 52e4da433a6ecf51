using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;
using Pinyon.V1;

namespace Pinyon.Server.Tests.Grpc;

/// <summary>Shortens the calls and assertions that the gRPC tests repeat.</summary>
internal static class GrpcCalls
{
    public static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Options that end a call that hangs.</summary>
    public static CallOptions Options =>
        new(deadline: TimeProvider.System.GetUtcNow().UtcDateTime.AddMinutes(1), cancellationToken: Cancellation);

    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    public static Duration Seconds(long seconds) => new() { Seconds = seconds };

    public static ByteString RandomBytes(int length)
    {
        byte[] bytes = new byte[length];
        new Random(length).NextBytes(bytes);
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    public static async Task<SetResponse> SetAsync(
        this Cache.CacheClient cache, string key, ByteString value, Condition? condition = null) =>
        await cache.SetAsync(new SetRequest { Key = Bytes(key), Value = value, Condition = condition }, Options);

    public static async Task<Entry?> GetAsync(this Cache.CacheClient cache, string key, string group = "") =>
        (await cache.GetAsync(new GetRequest { Group = group, Key = Bytes(key) }, Options)).Entry;

    public static async Task<SetResponse> UploadAsync(
        this Cache.CacheClient cache, UploadHeader header, ByteString value, int chunkBytes = 64 << 10)
    {
        using AsyncClientStreamingCall<UploadRequest, SetResponse> call = cache.Upload(Options);
        await call.RequestStream.WriteAsync(new UploadRequest { Header = header }, Cancellation);
        foreach (byte[] chunk in value.Split(chunkBytes))
        {
            await call.RequestStream.WriteAsync(new() { Data = UnsafeByteOperations.UnsafeWrap(chunk) }, Cancellation);
        }

        await call.RequestStream.CompleteAsync();
        return await call;
    }

    /// <summary>Returns the downloaded entry, with the downloaded bytes as its value.</summary>
    public static async Task<Entry> DownloadAsync(this Cache.CacheClient cache, DownloadRequest request)
    {
        using AsyncServerStreamingCall<DownloadResponse> call = cache.Download(request, Options);
        using var value = new MemoryStream();
        List<Entry> entries = [];
        await foreach (DownloadResponse response in call.ResponseStream.ReadAllAsync(Cancellation))
        {
            if (response.Entry is not null) entries.Add(response.Entry);
            value.Write(response.Data.Span);
        }

        entries.ShouldHaveSingleItem().Value = UnsafeByteOperations.UnsafeWrap(value.ToArray());
        return entries[0];
    }

    public static Task<string> ShouldFailAsync<T>(this AsyncUnaryCall<T> call, StatusCode status, string code) =>
        call.ResponseAsync.ShouldFailAsync(status, code);

    /// <summary>Asserts the status and the error code of a failed call, and returns its message.</summary>
    public static async Task<string> ShouldFailAsync(this Task call, StatusCode status, string code)
    {
        RpcException error = await Should.ThrowAsync<RpcException>(call);
        (error.StatusCode, error.Trailers.GetValue("pinyon-error-code")).ShouldBe((status, code), error.Status.Detail);
        return error.Status.Detail;
    }

    private static IEnumerable<byte[]> Split(this ByteString value, int chunkBytes)
    {
        for (int offset = 0; offset < value.Length; offset += chunkBytes)
        {
            yield return value.Span.Slice(offset, Math.Min(chunkBytes, value.Length - offset)).ToArray();
        }
    }
}
