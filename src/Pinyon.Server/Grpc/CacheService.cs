using Grpc.Core;
using Pinyon.Reports;
using Pinyon.Scans;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Files;
using Pinyon.Server.Grpc.Calls;
using Pinyon.Server.Http.Limits;
using Pinyon.V1;
using static Pinyon.Server.Grpc.RequestMapper;
using static Pinyon.Server.Grpc.ResponseMapper;

namespace Pinyon.Server.Grpc;

/// <summary>
/// Maps the methods of <c>pinyon.v1.Cache</c> onto the operations of <see cref="ServedGroup"/>.
/// proto/pinyon/v1/cache.proto documents the methods, and <see cref="GrpcMethods"/> lists their permissions.
/// </summary>
internal sealed class CacheService(
    ServedGroupDirectory groups,
    PinyonNode node,
    RequestBodyReader bodies,
    BatchLimiter batches,
    ReportResponseLimiter reports,
    GrpcErrorMapper errors) : Cache.CacheBase
{
    /// <summary>The size of the largest value that <see cref="Get"/> returns. The rest is for its metadata.</summary>
    private const int MaxGetValueBytes = GrpcMethod.MaxMessageBytes - (1 << 10);

    /// <summary>The maximum size of one result of a batch get, apart from its value and content type.</summary>
    private const int ResultOverheadBytes = 128;

    /// <summary>The size of one message of a download, which bounds the memory that a slow reader occupies.</summary>
    private const int DownloadChunkBytes = 32 << 10;

    /// <summary>The maximum number of characters of a client's argument that an error message repeats.</summary>
    private const int MaxQuotedLength = 256;

    public override async Task<GetResponse> Get(GetRequest request, ServerCallContext context)
    {
        TimeSpan? lease = ToTimeSpan("lease", request.Lease);
        ServedGroup served = Open(request.Group, context, lease is null ? default : ClientPermissions.Write);
        CacheKey key = ToKey(request.Key);
        bool load = !request.SkipLoad;
        if (request.MetadataOnly)
        {
            if (lease is not null) throw ApiException.Invalid("metadata_only cannot be combined with a lease.");
            await using CacheEntryStream? metadata =
                await served.OpenAsync(new ValueRead(key, ByteRange.None, load), context.CancellationToken);
            return new GetResponse { Entry = metadata is null ? null : ToEntry(metadata) };
        }

        var call = GrpcCall.Of(context);
        ValueBuffer buffer = call.ResponseValue = new ValueBuffer();
        CacheEntry? found;
        string leaseToken = "";
        if (lease is { } duration)
        {
            call.BeginWaiting();
            GetOrLeaseResult result = await served.GetOrLeaseAsync(key, duration, load, context.CancellationToken);
            found = result.Entry;
            leaseToken = result.Lease?.ToString() ?? "";
        }
        else
        {
            found = await served.GetAsync(key, load, buffer, context.CancellationToken);
        }

        // A streamed value that had to wait for memory has been closed, and is read again.
        long reservedBytes = 0;
        while (found is { } large && large.Length > reservedBytes && !await ReserveValueAsync(large, context))
        {
            reservedBytes = large.Length;
            found = await served.GetAsync(key, load, buffer, context.CancellationToken);
            if (found is null && lease is not null) throw new ApiException(ApiError.Busy);
        }

        return new GetResponse { Entry = await ReadWholeAsync(found, buffer, context), LeaseToken = leaseToken };
    }

    public override Task<SetResponse> Set(SetRequest request, ServerCallContext context) => StoreAsync(
        Open(request.Group, context),
        ToKey(request.Key),
        ToValue(GrpcCall.Of(context).Value!.Value, request.Options),
        ToCondition(request.Condition),
        context);

    public override async Task<DeleteResponse> Delete(DeleteRequest request, ServerCallContext context)
    {
        ServedGroup served = Open(request.Group, context);
        CacheKey key = ToKey(request.Key);
        if (request is { HasIfVersion: true, IfVersion: 0 }) throw ApiException.Invalid("No entry has version 0.");

        if (request.Soft)
        {
            WriteCondition condition = request.HasIfVersion ? WriteCondition.IfVersion(request.IfVersion) : default;
            return new() { Deleted = await served.SoftPurgeAsync(key, condition, context.CancellationToken) };
        }

        bool isDeleted = request.HasIfVersion
            ? await served.DeleteAsync(key, request.IfVersion, context.CancellationToken)
            : await served.DeleteAsync(key, context.CancellationToken);
        return new DeleteResponse { Deleted = isDeleted };
    }

    public override async Task<IncrementResponse> Increment(IncrementRequest request, ServerCallContext context)
    {
        long sum = await Open(request.Group, context).IncrementAsync(
            ToKey(request.Key),
            request.HasBy ? request.By : 1,
            ToValue(ReadOnlyMemory<byte>.Empty, request.Options),
            context.CancellationToken);
        return new IncrementResponse { Value = sum };
    }

    public override async Task<UpdateExpirationResponse> UpdateExpiration(
        UpdateExpirationRequest request, ServerCallContext context)
    {
        SetResult result = await Open(request.Group, context).ChangeExpirationAsync(
            ToKey(request.Key),
            ToExpirationChange(request),
            request.HasIfVersion ? ToCondition(request.IfVersion) : WriteCondition.Always,
            context.CancellationToken);
        return new UpdateExpirationResponse { Updated = result.IsStored, Version = result.Version };
    }

    public override async Task<ReleaseLeaseResponse> ReleaseLease(
        ReleaseLeaseRequest request, ServerCallContext context)
    {
        bool isReleased = await Open(request.Group, context).ReleaseLeaseAsync(
            ToKey(request.Key), ApiArguments.Lease(request.LeaseToken), context.CancellationToken);
        return new ReleaseLeaseResponse { Released = isReleased };
    }

    public override async Task Download(
        DownloadRequest request, IServerStreamWriter<DownloadResponse> responseStream, ServerCallContext context)
    {
        ServedGroup served = Open(request.Group, context);
        if (request.Limit < 0) throw ApiException.Invalid("limit must not be negative.");

        var read = new ValueRead(ToKey(request.Key), ToRange(request), !request.SkipLoad);
        await using CacheEntryStream value = await served.OpenAsync(read, context.CancellationToken)
            ?? throw new ApiException(ApiError.KeyNotFound);
        if (request.Offset > value.Length)
        {
            throw new ApiException(ApiError.RangeNotSatisfiable, $"The value has only {value.Length} bytes.");
        }

        long remaining = Math.Min(value.Length - value.Position, read.Range.MaxLength);
        GrpcCall.Of(context).BeginSending(remaining);
        byte[] buffer = new byte[Math.Min(remaining, DownloadChunkBytes)];
        var response = new DownloadResponse { Entry = ToEntry(value) };
        do
        {
            Memory<byte> chunk = buffer.AsMemory(0, (int)Math.Min(remaining, buffer.Length));
            await value.ReadExactlyAsync(chunk, context.CancellationToken);
            response.Data = ToBytes(chunk);
            await responseStream.WriteAsync(response, context.CancellationToken);
            response.Entry = null;
            remaining -= chunk.Length;
        }
        while (remaining > 0);
    }

    public override async Task<SetResponse> Upload(
        IAsyncStreamReader<UploadRequest> requestStream, ServerCallContext context)
    {
        await requestStream.MoveNext(context.CancellationToken);
        UploadHeader header =
            requestStream.Current.Header ?? throw ApiException.Invalid("The first message must have a header.");
        ServedGroup served = Open(header.Group, context);

        while (await requestStream.MoveNext(context.CancellationToken))
        {
            if (requestStream.Current.Header is not null) throw ApiException.Invalid("Send the header only once.");
        }

        ReadOnlyMemory<byte> bytes = GrpcCall.Of(context).Value!.Value;
        int length = bytes.Length;
        if (header.HasLength && header.Length != length)
        {
            throw ApiException.Invalid($"The header announces {header.Length} bytes, but the upload has {length}.");
        }

        CacheValue value = ToValue(bytes, header.Options);
        return await StoreAsync(served, ToKey(header.Key), value, ToCondition(header.Condition), context);
    }

    public override async Task<BatchGetResponse> BatchGet(BatchGetRequest request, ServerCallContext context)
    {
        IReadOnlyList<BatchGetResult> results = await Open(request.Group, context).GetManyAsync(
            ToKeys(request.Keys), GrpcCall.Of(context).Memory!, context.CancellationToken);

        var response = new BatchGetResponse();
        response.Results.Capacity = results.Count;
        long freeBytes = GrpcMethod.MaxMessageBytes - (results.Count * ResultOverheadBytes);
        foreach (BatchGetResult result in results)
        {
            var outcome = new BatchGetResponse.Types.Result { Error = Report(result.Error, ApiError.FromBatchRead) };
            response.Results.Add(outcome);
            if (result.FoundEntry is not { } entry) continue;

            Entry message = ToEntry(entry);
            long bytes = message.Length + message.ContentType.Length;
            if (bytes > freeBytes)
            {
                outcome.Error = ToKeyError(ApiError.ResponseFull);
                continue;
            }

            outcome.Entry = message;
            freeBytes -= bytes;
        }

        return response;
    }

    public override async Task<BatchSetResponse> BatchSet(BatchSetRequest request, ServerCallContext context)
    {
        ServedGroup served = Open(request.Group, context);
        BatchWrite[] writes = ApiArguments.Items("items", request.Items, ToWrite);
        foreach (BatchWrite write in writes) ValidateLength(write.Value);

        var response = new BatchSetResponse();
        foreach (BatchSetResult result in await served.SetManyAsync(writes, context.CancellationToken))
        {
            response.Results.Add(new BatchSetResponse.Types.Result
            {
                Stored = result.IsStored,
                Version = result.Version,
                Error = Report(result.Error, ApiError.From),
            });
        }

        return response;
    }

    public override async Task<BatchDeleteResponse> BatchDelete(BatchDeleteRequest request, ServerCallContext context)
    {
        IReadOnlyList<BatchRemoveResult> results =
            await Open(request.Group, context).DeleteManyAsync(ToKeys(request.Keys), context.CancellationToken);

        var response = new BatchDeleteResponse();
        foreach (BatchRemoveResult result in results)
        {
            response.Results.Add(new BatchDeleteResponse.Types.Result
            {
                Deleted = result.IsRemoved,
                Error = Report(result.Error, ApiError.From),
            });
        }

        return response;
    }

    public override async Task<ListKeysResponse> ListKeys(ListKeysRequest request, ServerCallContext context)
    {
        ScanPage page = await Open(request.Group, context).ScanAsync(
            ToScan(request.PageToken, request.PageSize, request.Prefix, request.Match), context.CancellationToken);
        return new ListKeysResponse
        {
            Keys = { page.Keys.Select(key => ToBytes(key.Bytes)) },
            NextPageToken = page.IsLast ? "" : page.Next.ToString(),
        };
    }

    public override async Task<ListEntriesResponse> ListEntries(ListEntriesRequest request, ServerCallContext context)
    {
        ServedGroup served = Open(request.Group, context);
        ScanRequest scan = ToScan(request.PageToken, request.PageSize, request.Prefix, request.Match);
        EntryScanPage page = await served.ScanEntriesAsync(scan, allTypes: false, context.CancellationToken);
        return new ListEntriesResponse
        {
            Items = { page.Entries.Select(ToItem) },
            FromFallback = page.IsFromFallback,
            NextPageToken = page.IsLast ? "" : page.Next.ToString(),
        };
    }

    public override async Task<InvalidateResponse> Invalidate(InvalidateRequest request, ServerCallContext context)
    {
        await Open(request.Group, context).InvalidateAsync(
            request.HasTag ? [request.Tag] : null,
            request.HasPrefix ? request.Prefix : null,
            context.CancellationToken);
        return new InvalidateResponse();
    }

    public override async Task<ClearResponse> Clear(ClearRequest request, ServerCallContext context)
    {
        if (request.Group is "") throw ApiException.Invalid("Name the group to clear, such as 'default'.");
        await Open(request.Group, context).ClearAsync(context.CancellationToken);
        return new ClearResponse();
    }

    public override async Task<ExplainResponse> Explain(ExplainRequest request, ServerCallContext context) =>
        ToResponse(await Open(request.Group, context).ExplainAsync(ToKey(request.Key), context.CancellationToken));

    public override async Task<ListGroupsResponse> ListGroups(ListGroupsRequest request, ServerCallContext context)
    {
        ClientGrant grant = GrpcCall.Of(context).Grant;
        ClusterReport? cluster = null;
        var response = new ListGroupsResponse();
        foreach (ServedGroup group in groups.GetVisible(grant).Values.OrderBy(g => g.Name, StringComparer.Ordinal))
        {
            GroupSummary? summary = null;
            if (!request.SkipStatistics && grant.AllowsGroup(group.Name, ClientPermissions.Admin))
            {
                cluster ??= await CollectReportsAsync(context);
                summary = cluster.Summarize(group.Name);
            }

            response.Groups.Add(ToGroup(group.Options, summary));
        }

        return response;
    }

    public override async Task<ListMembersResponse> ListMembers(ListMembersRequest request, ServerCallContext context)
    {
        GrpcErrorMapper.ThrowIfDenied(GrpcCall.Of(context).Grant.CheckNode(ClientPermissions.Admin));
        ClusterReport cluster = await CollectReportsAsync(context);
        return new ListMembersResponse { Node = cluster.Self, Members = { cluster.Members.Select(ToMember) } };
    }

    /// <summary>Returns the group of a request, if the client has the permissions of the called method.</summary>
    private ServedGroup Open(string group, ServerCallContext context, ClientPermissions extraPermissions = default)
    {
        var call = GrpcCall.Of(context);
        string name = group is "" ? PinyonNodeOptions.DefaultGroup : group;
        GrpcErrorMapper.ThrowIfDenied(
            groups.Open(call.Grant, name, call.RequiredPermissions | extraPermissions, out ServedGroup? served));
        return served ?? throw new ApiException(ApiError.GroupNotFound, DescribeMissingGroup(name));
    }

    // The message is sent in a header, whose size clients limit.
    private static string DescribeMissingGroup(string name) =>
        $"The node has no group '{name[..Math.Min(name.Length, MaxQuotedLength)]}'. ListGroups lists them.";

    /// <summary>Collects the members' reports, and acquires the call's permit to respond with them.</summary>
    private async Task<ClusterReport> CollectReportsAsync(ServerCallContext context)
    {
        ClusterReport cluster = await node.Api.Reports.CollectAsync(diagnose: false, context.CancellationToken);
        GrpcCall.Of(context).ReportPermit = reports.Acquire();
        return cluster;
    }

    private async Task<SetResponse> StoreAsync(
        ServedGroup served, CacheKey key, CacheValue value, WriteCondition condition, ServerCallContext context)
    {
        ValidateLength(value);
        SetResult result = await served.SetAsync(key, value, condition, context.CancellationToken);
        GrpcCall.Of(context).Body?.Recycle();
        return ToResponse(result);
    }

    private void ValidateLength(in CacheValue value)
    {
        if (value.Bytes.Length > bodies.MaxBytes) throw GrpcRequestReader.ValueTooLarge(bodies.MaxBytes);
    }

    /// <summary>
    /// Reserves the memory for a large value in the response to <see cref="Get"/>. Closes the value's stream before it
    /// waits, because the value's owner aborts a transfer that this node does not read.
    /// </summary>
    /// <returns>False if the value's stream has been closed.</returns>
    private async ValueTask<bool> ReserveValueAsync(CacheEntry entry, ServerCallContext context)
    {
        if (entry is { Stream: null, Length: <= MemoryBudget.MaxUncountedBytes }) return true;

        var call = GrpcCall.Of(context);
        call.BeginWaiting();
        call.Memory?.Dispose();
        call.Memory = entry.Length <= MaxGetValueBytes ? batches.TryReserve(entry.Length) : null;
        if (call.Memory is not null) return true;

        if (entry.Stream is { } stream) await stream.DisposeAsync();
        if (entry.Length > MaxGetValueBytes)
        {
            throw new ApiException(
                ApiError.ResponseFull, $"The value has {entry.Length} bytes, too many for one message. Use Download.");
        }

        call.Memory = await batches.ReserveAsync(keys: 0, entry.Length, context.CancellationToken);
        return entry.Stream is null;
    }

    /// <summary>Converts an entry with its whole value, and disposes the value's stream.</summary>
    private static async ValueTask<Entry?> ReadWholeAsync(
        CacheEntry? found, ValueBuffer buffer, ServerCallContext context)
    {
        if (found is not { } entry) return null;

        await using Stream? stream = entry.Stream;
        Entry result = ToEntry(entry);
        if (stream is null) return result;

        Memory<byte> value = buffer.Rent((int)entry.Length).AsMemory(0, (int)entry.Length);
        await stream.ReadExactlyAsync(value, context.CancellationToken);
        result.Value = ToBytes(value);
        return result;
    }

    /// <summary>Logs the failure of one key in a batch, and returns the error for the client.</summary>
    private KeyError? Report(CacheException? failure, Func<CacheFailure, ApiError> classify)
    {
        if (failure is null) return null;
        errors.Log(failure);
        ApiError error = classify(failure.Failure);
        return ToKeyError(error with { Message = error.Explain(failure) });
    }
}
