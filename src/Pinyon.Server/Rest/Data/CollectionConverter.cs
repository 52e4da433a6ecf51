using System.Buffers;
using System.Text;
using Pinyon.Resp.Collections;
using Pinyon.Resp.Commands;
using Pinyon.Scans;
using Pinyon.Server.Api;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Converts between the item sequences of clients and the stored values of Redis collections. The node that has the
/// client does this, so a key's owner needs no code for collections, and handles an ordinary read or write.
/// </summary>
/// <param name="budget">The memory for a collection while it is being built.</param>
/// <param name="batches">The memory for a stored value on its way to or from the key's owner.</param>
/// <param name="streaming">Streams item sequences to the client.</param>
/// <param name="maxStoredBytes">The size of the largest collection that this node would store.</param>
internal sealed class CollectionConverter(
    MemoryBudget budget, BatchLimiter batches, StreamingResponse streaming, int maxStoredBytes)
{
    /// <summary>The most stored bytes for each byte of a sequence: a sorted set has two half-full trees.</summary>
    public const long StoredBytesPerByte = 5;

    /// <summary>The size limit of an imported collection. Building it takes up to half as much memory again.</summary>
    public int MaxImportBytes { get; } = (int)Math.Min(maxStoredBytes, budget.MaxBytes * 2 / 3);

    /// <summary>Returns the name of a collection's type, or null for a string.</summary>
    public static string? GetTypeName(EntryType type) => type is EntryType.String ? null : TypeNames.Get(type);

    /// <summary>Returns the type of collection with the given name, or the type string for null.</summary>
    /// <exception cref="ApiException">The name is unknown.</exception>
    public static EntryType ParseType(string? name)
    {
        if (name is null) return EntryType.String;
        return TypeNames.Find(Encoding.UTF8.GetBytes(name)) is { } type and not EntryType.String
            ? type
            : throw ApiException.Invalid("type must be hash, set, zset or list. Omit it for any other entry.");
    }

    /// <summary>Returns a scanned entry with an item sequence instead of a collection's stored value.</summary>
    public static ExportedEntry Export(ExportedEntry entry)
    {
        if (entry.Type is EntryType.String || !entry.HasValue) return entry;

        var exporter = new CollectionExporter(entry.Type, entry.Value);
        var sequence = new ByteWriter(exporter.Length);
        foreach (ReadOnlyMemory<byte> part in exporter.GetParts()) sequence.Write(part.Span);
        return entry with { Value = sequence.WrittenMemory, Length = exporter.Length };
    }

    /// <summary>Reads a collection's whole stored value, and sends its item sequence as the response body.</summary>
    public async Task ExportAsync(HttpContext context, CacheEntryStream value)
    {
        if (value.Length > budget.MaxBytes) throw TooLarge(budget.MaxBytes);

        using BatchReservation memory = await batches.ReserveAsync(keys: 0, value.Length, context.RequestAborted);
        if (IoThreadLimits.MustLeaveToParse(value.Length)) await IoThread.LeaveAsync();
        byte[] stored = ByteArrays.Allocate((int)value.Length);
        await value.ReadExactlyAsync(stored, context.RequestAborted);
        await value.DisposeAsync();

        var exporter = new CollectionExporter(value.Type, stored);
        context.Response.Headers.AcceptRanges = "none";
        context.Response.Headers[RestHeaders.Type] = GetTypeName(value.Type);
        await streaming.SendPartsAsync(context, exporter.GetParts(), exporter.Length, memory);
    }

    /// <summary>Waits until there is memory for the stored value of the item sequence in a request's body.</summary>
    public ValueTask<BatchReservation> ReserveImportAsync(RequestBody body, CancellationToken cancellationToken)
    {
        long bytes = Math.Min(StoredBytesPerByte * body.Bytes.Length, MaxImportBytes);
        return batches.ReserveAsync(keys: 0, bytes, cancellationToken);
    }

    /// <summary>Returns the stored value for the item sequence that <paramref name="takeSequence"/> returns.</summary>
    /// <exception cref="ApiException">The sequence is invalid or too large.</exception>
    public byte[] Import(EntryType type, Func<ReadOnlyMemory<byte>> takeSequence, CancellationToken cancellationToken)
    {
        try
        {
            using CollectionEditor collection = Build();
            return collection.ToStoredValue(MaxImportBytes);
        }
        catch (FormatException exception)
        {
            throw ApiException.Invalid($"The value is not a valid {GetTypeName(type)}. {exception.Message}");
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.TooLarge)
        {
            throw TooLarge(MaxImportBytes);
        }

        // Only this function refers to the sequence, so its memory is free again for the stored value.
        CollectionEditor Build() => CollectionImporter.Import(type, takeSequence().Span, budget, cancellationToken);
    }

    private static ApiException TooLarge(long maxBytes) => new(
        ApiError.TooLarge,
        $"The collection needs more than {maxBytes} bytes, or has too large an item. Use a node with more memory.");
}
