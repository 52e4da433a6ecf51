using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Http.Features;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Reads the whole request of a call within the server's memory budgets, validates it, and only then hands it to the
/// gRPC library. The library alone would buffer and parse every message as soon as it arrives.
/// </summary>
/// <param name="bodies">The budget for request bodies, which HTTP requests share.</param>
/// <param name="batches">The budget for batches and scans, which HTTP requests share.</param>
internal sealed class GrpcRequestReader(RequestBodyReader bodies, BatchLimiter batches)
{
    // Each message has a prefix:
    //   is compressed u8 | length u32
    public const int PrefixLength = 5;

    /// <summary>The bytes that a write may have in addition to its value, for its header and its prefixes.</summary>
    public const int MaxOverheadBytes = 1 << 20;

    /// <summary>Ends an upload of tiny or empty messages, which would never reach the size limit.</summary>
    private const int MaxUploadMessages = 100_000;

    /// <summary>The maximum <see cref="RequestShape.ObjectBytes"/> of a message that is not a batch.</summary>
    private const int MaxObjectBytes = 16 << 10;

    /// <summary>The maximum <see cref="RequestShape.ObjectBytes"/> of a batch.</summary>
    private const int MaxBatchObjectBytes = 8 << 20;

    /// <summary>Sets the body, the memory and the value of <paramref name="call"/>.</summary>
    /// <exception cref="ApiException">The request is malformed or too large.</exception>
    /// <exception cref="BadHttpRequestException">The request is too slow, or finds no memory in time.</exception>
    public async ValueTask ReadAsync(HttpContext context, GrpcCall call, GrpcMethod method)
    {
        // 1. Determine the request's length, so that it reserves no more memory than it needs.
        int maxBytes = bodies.MaxBytes + MaxOverheadBytes;
        if (!method.Descriptor.IsClientStreaming)
        {
            maxBytes = PrefixLength + await PeekLengthAsync(context.Request.BodyReader, method);
            context.Request.ContentLength = maxBytes;
        }

        // 2. Read the request. The reader and the budgets have their own timeouts.
        call.SetTimeout(Timeout.InfiniteTimeSpan);
        try
        {
            call.Body = await bodies.ReadUpToAsync(context, maxBytes, yieldsWhenStalled: true);
            call.RequestBytes = call.Body.Bytes.Length;
        }
        catch (BadHttpRequestException exception) when (exception.StatusCode is StatusCodes.Status413PayloadTooLarge)
        {
            throw method.Descriptor.IsClientStreaming
                ? ValueTooLarge(bodies.MaxBytes)
                : ApiException.Invalid($"{method.Descriptor.Name} takes exactly one message.");
        }

        call.BeginWaiting();

        // 3. Reserve the memory for the parsed request and the response.
        RequestShape shape = Inspect(call.Body.Bytes.Span, method);
        CancellationToken aborted = context.RequestAborted;
        call.Memory = method.Memory switch
        {
            MemoryUse.BatchRead => await batches.ReserveReadAsync(shape.Keys, shape.ObjectBytes, aborted),
            MemoryUse.BatchWrite => await batches.ReserveAsync(shape.Keys, shape.ObjectBytes, aborted),
            MemoryUse.ScanPage => await batches.ReservePageAsync(aborted),
            _ => null,
        };

        // 4. Give the messages to the library, without the value of a write.
        ReadOnlyMemory<byte> messages = call.Body.Bytes;
        if (method.ValueField is { } valueField)
        {
            var otherFields = new ByteWriter();
            call.Value = ValueExtractor.Extract(call.Body.Bytes, valueField, otherFields);
            messages = otherFields.WrittenMemory;
        }

        context.Features.Set<IRequestBodyPipeFeature>(
            new BufferedBody(PipeReader.Create(new ReadOnlySequence<byte>(messages))));
    }

    /// <summary>Creates the error for a value that is larger than <c>--max-body</c>.</summary>
    public static ApiException ValueTooLarge(int maxBytes) =>
        new(ApiError.TooLarge, $"A value has at most {maxBytes} bytes (--max-body).");

    private static async ValueTask<int> PeekLengthAsync(PipeReader input, GrpcMethod method)
    {
        while (true)
        {
            ReadResult read = await input.ReadAsync();
            ReadOnlySequence<byte> buffer = read.Buffer;
            if (buffer.Length < PrefixLength && !read.IsCompleted)
            {
                input.AdvanceTo(buffer.Start, buffer.End);
                continue;
            }

            byte[] prefix = buffer.Slice(0, Math.Min(buffer.Length, PrefixLength)).ToArray();
            input.AdvanceTo(buffer.Start);
            return ParsePrefix(prefix, method);
        }
    }

    /// <summary>Returns the length of the message that <paramref name="bytes"/> start with.</summary>
    private static int ParsePrefix(ReadOnlySpan<byte> bytes, GrpcMethod method)
    {
        if (bytes.Length < PrefixLength) throw Truncated();
        if (bytes[0] != 0)
        {
            throw new ApiException(ApiError.UnsupportedMediaType, "The message is compressed. Turn compression off.");
        }

        uint length = BinaryPrimitives.ReadUInt32BigEndian(bytes[1..]);
        if (length <= method.MaxRequestBytes) return (int)length;
        throw new ApiException(
            ApiError.TooLarge,
            $"A message has at most {method.MaxRequestBytes} bytes; this one has {length}. Split a batch, and send a "
                + "large value to Upload in several messages.");
    }

    /// <summary>Validates all messages of a request, and returns the shape of the last one.</summary>
    private static RequestShape Inspect(ReadOnlySpan<byte> body, GrpcMethod method)
    {
        bool isBatch = method.Memory is MemoryUse.BatchRead or MemoryUse.BatchWrite;
        for (int count = 0; count < MaxUploadMessages; count++)
        {
            int length = ParsePrefix(body, method);
            if (length > body.Length - PrefixLength) throw Truncated();

            ReadOnlySpan<byte> message = body.Slice(PrefixLength, length);
            RequestShape shape = RequestInspector.Inspect(message, method.Descriptor.InputType);
            ApiArguments.BatchSize(shape.Keys);
            if (shape.ObjectBytes > (isBatch ? MaxBatchObjectBytes : MaxObjectBytes))
            {
                throw new ApiException(ApiError.TooLarge, "The request has too many tags, or too long a text field.");
            }

            body = body[(PrefixLength + length)..];
            if (body.IsEmpty) return shape;
        }

        throw new ApiException(
            ApiError.TooLarge, $"An upload has at most {MaxUploadMessages} messages. Send larger messages.");
    }

    private static ApiException Truncated() => ApiException.Invalid("The request ends without a complete message.");

    private sealed record BufferedBody(PipeReader Reader) : IRequestBodyPipeFeature;
}
