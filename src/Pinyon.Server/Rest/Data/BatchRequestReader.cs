using System.Text.Json;
using System.Text.Unicode;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Values;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Reads a <see cref="BatchGetRequest"/>, <see cref="BatchDeleteRequest"/> or <see cref="BatchSetRequest"/> in one
/// pass, directly into the arguments of the cache. It rejects unknown and repeated fields.
/// </summary>
internal ref struct BatchRequestReader
{
    private const string KeysExample = """{"keys": ["a", "b"]}""";
    private const string EntriesExample = """{"entries": [{"key": "a", "value": "aGk=", "ttlMs": 60000}]}""";

    private static readonly JsonEncodedText[] KeyLists = [BatchFields.Keys, BatchFields.KeysBase64];
    private static readonly JsonEncodedText[] EntryLists = [BatchFields.Entries];

    /// <summary>The names of the values of <see cref="EntryField"/>.</summary>
    private static readonly JsonEncodedText[] EntryFields =
    [
        BatchFields.Key, BatchFields.Value, BatchFields.KeyBase64, BatchFields.ContentType, BatchFields.TtlMs,
        BatchFields.IdleMs, BatchFields.Tags, BatchFields.Flags, BatchFields.Type, BatchFields.IfAbsent,
        BatchFields.IfVersion,
    ];

    private BatchTokenReader _tokens;

    // The position in the request, for error messages: the body's field, its item or -1, and the item's field.
    private string? _list;
    private int _index = -1;
    private string? _field;

    private BatchRequestReader(Memory<byte> json) => _tokens = new BatchTokenReader(json);

    private delegate void BodyReader<T>(ref BatchRequestReader reader, BatchItems<T> items);

    private enum EntryField
    {
        Key,
        Value,
        KeyBase64,
        ContentType,
        TtlMs,
        IdleMs,
        Tags,
        Flags,
        Type,
        IfAbsent,
        IfVersion,
    }

    /// <summary>Returns an upper bound of the number of keys that <see cref="ReadKeys"/> returns.</summary>
    public static int GetMaxKeys(ReadOnlySpan<byte> body) =>
        Math.Min(body.Count((byte)',') + 1, ApiArguments.MaxBatchKeys);

    /// <summary>Returns an upper bound of the number of entries that <see cref="ReadEntries"/> returns.</summary>
    public static int GetMaxEntries(ReadOnlySpan<byte> body) =>
        Math.Clamp(body.Count((byte)'{') - 1, 0, ApiArguments.MaxBatchKeys);

    /// <summary>Reads the body of a batch get or delete.</summary>
    /// <exception cref="ApiException">The body is invalid, or the batch is too large.</exception>
    public static BatchItems<CacheKey> ReadKeys(Memory<byte> body, int maxKeys) => Read(
        body, new BatchItems<CacheKey>(maxKeys), static (ref reader, keys) => reader.ReadKeyList(keys), KeysExample);

    /// <summary>Reads the body of a batch set. The values are decoded in place, so they are slices of it.</summary>
    /// <inheritdoc cref="ReadKeys" path="/exception"/>
    public static BatchItems<BatchWrite> ReadEntries(Memory<byte> body, int maxEntries, CollectionConverter collections)
    {
        var items = new BatchItems<BatchWrite>(maxEntries);
        return Read(body, items, (ref reader, writes) => reader.ReadEntryList(writes, collections), EntriesExample);
    }

    // A body that is not JSON, or is too large, gets that error whatever else is wrong with it.
    private static BatchItems<T> Read<T>(Memory<byte> body, BatchItems<T> items, BodyReader<T> read, string example)
    {
        Memory<byte> json = body[^JsonBody.GetText(body).Length..];
        if (!Utf8.IsValid(json.Span)) throw ApiException.Invalid(JsonBody.NotUtf8Message);

        var reader = new BatchRequestReader(json);
        try
        {
            ApiException? error = reader.FindError(items, read, example);
            reader._tokens.ReadToEnd();
            return error is null ? items : throw error;
        }
        catch (JsonException exception)
        {
            throw ApiException.Invalid(
                $"The body is not JSON: line {exception.LineNumber + 1}, byte {exception.BytePositionInLine + 1}.");
        }
    }

    private ApiException? FindError<T>(BatchItems<T> items, BodyReader<T> read, string example)
    {
        try
        {
            if (_tokens.Read() is not JsonTokenType.StartObject) throw new FormatException();
            read(ref this, items);
            return null;
        }
        catch (ApiException error)
        {
            return _index < 0 ? error : new ApiException(error.Error, $"{_list}[{_index}]: {error.Message}");
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException)
        {
            // The JSON reader throws InvalidOperationException for a string that is not valid Unicode.
            string path = "$" + (_list is null ? "" : $".{_list}") + (_index < 0 ? "" : $"[{_index}]")
                + (_field is null ? "" : $".{_field}");
            return ApiException.Invalid(
                $"The body is invalid at {path}: a field is unknown, repeated or missing, has the wrong type, or is "
                    + $"not base64. A valid body is {example}.");
        }
    }

    private void ReadKeyList(BatchItems<CacheKey> keys)
    {
        int seen = 0;
        int lists = 0;
        while (TryReadField(KeyLists, ref seen, ref _list, out int list))
        {
            if (!_tokens.HasValue(JsonTokenType.StartArray)) continue;
            if (++lists > 1) break;

            bool isBase64 = KeyLists[list].Equals(BatchFields.KeysBase64);
            while (TryReadItem())
            {
                ReadOnlyMemory<byte> key = _tokens.ReadKey(isBase64)!.Value;
                keys.Add(isBase64 ? RestKey.FromBase64(key) : ApiArguments.Key(key), isBase64);
            }
        }

        if (lists != 1) throw ApiException.Invalid($"The body needs either keys or keysBase64, as in {KeysExample}.");
    }

    private void ReadEntryList(BatchItems<BatchWrite> writes, CollectionConverter collections)
    {
        int seen = 0;
        while (TryReadField(EntryLists, ref seen, ref _list, out _))
        {
            if (_tokens.TokenType is not JsonTokenType.StartArray) throw new FormatException();
            while (TryReadItem())
            {
                Entry entry = ReadEntry();
                writes.Add(entry.ToWrite(collections), isBase64: entry.KeyBase64 is not null);
            }
        }

        if (seen == 0) throw new FormatException();
    }

    private Entry ReadEntry()
    {
        if (_tokens.TokenType is not JsonTokenType.StartObject) throw new FormatException();

        Entry entry = default;
        int seen = 0;
        while (TryReadField(EntryFields, ref seen, ref _field, out int field))
        {
            switch ((EntryField)field)
            {
                case EntryField.Key: entry.Key = _tokens.ReadKey(isBase64: false); break;
                case EntryField.KeyBase64: entry.KeyBase64 = _tokens.ReadKey(isBase64: true); break;
                case EntryField.Value: entry.Value = _tokens.ReadValue(); break;
                case EntryField.ContentType: entry.ContentType = _tokens.ReadString(); break;
                case EntryField.TtlMs: entry.TtlMs = _tokens.ReadInt64(); break;
                case EntryField.IdleMs: entry.IdleMs = _tokens.ReadInt64(); break;
                case EntryField.Tags: entry.Tags = ReadTags(); break;
                case EntryField.Flags: entry.Flags = _tokens.ReadInt64(); break;
                case EntryField.Type: entry.Type = _tokens.ReadString(); break;
                case EntryField.IfAbsent: entry.IfAbsent = _tokens.ReadBoolean() is true; break;
                case EntryField.IfVersion: entry.IfVersion = _tokens.ReadString(); break;
            }
        }

        return (seen & (1 << (int)EntryField.Value)) != 0 ? entry : throw new FormatException();
    }

    private List<string>? ReadTags()
    {
        if (!_tokens.HasValue(JsonTokenType.StartArray)) return null;

        List<string> tags = [];
        while (_tokens.Read() is not JsonTokenType.EndArray) tags.Add(_tokens.ReadString() ?? "");
        return tags;
    }

    /// <summary>Moves to the value of an object's next field. Returns false at the end of the object.</summary>
    /// <param name="names">The fields that the object may have.</param>
    /// <param name="seen">A bit for each of them that has been read.</param>
    /// <param name="name">Receives the field's name, or null at the end.</param>
    /// <param name="index">The position of the field in <paramref name="names"/>.</param>
    private bool TryReadField(JsonEncodedText[] names, scoped ref int seen, scoped ref string? name, out int index)
    {
        name = null;
        index = 0;
        if (_tokens.Read() is JsonTokenType.EndObject) return false;

        while (index < names.Length && !_tokens.HasName(names[index])) index++;
        name = index < names.Length ? names[index].Value : _tokens.GetName();
        if (index == names.Length || (seen & (1 << index)) != 0) throw new FormatException();

        seen |= 1 << index;
        _tokens.Read();
        return true;
    }

    /// <summary>Moves to the next item of the list. Returns false at the end of the list.</summary>
    private bool TryReadItem()
    {
        bool isEnd = _tokens.Read() is JsonTokenType.EndArray;
        _index = isEnd ? -1 : _index + 1;
        return _tokens.TokenType is JsonTokenType.Null ? throw ApiException.Invalid("The item is null.") : !isEnd;
    }

    /// <summary>The fields of a <see cref="BatchSetEntry"/>, with its key and value as bytes.</summary>
    private struct Entry
    {
        public ReadOnlyMemory<byte>? Key;
        public ReadOnlyMemory<byte>? KeyBase64;
        public ReadOnlyMemory<byte>? Value;
        public string? ContentType;
        public long? TtlMs;
        public long? IdleMs;
        public List<string>? Tags;
        public long? Flags;
        public string? Type;
        public bool IfAbsent;
        public string? IfVersion;

        public readonly BatchWrite ToWrite(CollectionConverter collections)
        {
            if ((Key is null) == (KeyBase64 is null))
            {
                throw ApiException.Invalid("An entry needs either key or keyBase64.");
            }

            ReadOnlyMemory<byte> bytes = Value ?? throw ApiException.Invalid("An entry needs a value in base64.");
            EntryType type = CollectionConverter.ParseType(Type);
            CacheValue value = ApiArguments.Value(
                type is EntryType.String ? bytes : Import(collections, type, bytes),
                ContentType,
                ApiArguments.Duration(BatchFields.TtlMs.Value, TtlMs),
                ApiArguments.Duration(BatchFields.IdleMs.Value, IdleMs),
                Tags,
                ApiArguments.Flags(Flags));
            ulong? version = IfVersion is { } text ? ApiArguments.Version(BatchFields.IfVersion.Value, text) : null;
            WriteCondition condition = ApiArguments.Condition(IfAbsent, version);
            CacheKey key = KeyBase64 is { } raw ? RestKey.FromBase64(raw) : ApiArguments.Key(Key!.Value);
            return new BatchWrite(key, value with { Type = type }, condition);
        }

        // A method of its own, so that only a collection allocates the closure.
        private static byte[] Import(CollectionConverter collections, EntryType type, ReadOnlyMemory<byte> sequence) =>
            collections.Import(type, () => sequence, CancellationToken.None);
    }
}

/// <summary>The items of a batch request.</summary>
/// <param name="capacity">The expected number of items.</param>
internal sealed class BatchItems<T>(int capacity)
{
    public List<T> Items { get; } = new(capacity);

    /// <summary>Whether the request has each item's key in base64. The response then has it in base64 too.</summary>
    public List<bool> IsBase64 { get; } = new(capacity);

    public void Add(in T item, bool isBase64)
    {
        Items.Add(item);
        IsBase64.Add(isBase64);
    }
}
