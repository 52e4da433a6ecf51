using System.Buffers;
using System.Buffers.Text;
using System.Text.Json;
using Pinyon.Server.Api;

namespace Pinyon.Server.Rest.Data;

/// <summary>
/// Reads the JSON tokens of a batch request, which is an object with one list of items, and enforces the limits on
/// their number. The methods that read a value return null for JSON's null, and throw <see cref="FormatException"/> for
/// a value of another type.
/// </summary>
/// <param name="json">The request's text, which is valid UTF-8. <see cref="ReadValue"/> overwrites parts of it.</param>
internal ref struct BatchTokenReader(Memory<byte> json)
{
    /// <summary>The limit on JSON tokens for each key of a full batch. A valid entry has at most 40.</summary>
    private const int MaxTokensPerKey = 64;

    private const int MaxTokens = ApiArguments.MaxBatchKeys * MaxTokensPerKey;

    /// <summary>The nesting depth of a list's items: inside the body's object, and inside the list.</summary>
    private const int ItemDepth = 2;

    /// <summary>The size of the arrays that short keys share.</summary>
    private const int KeyBlockBytes = 2 << 10;

    private Utf8JsonReader _reader = new(json.Span);
    private Memory<byte> _freeKeyBytes;
    private int _items;
    private int _tokens;

    public readonly JsonTokenType TokenType => _reader.TokenType;

    /// <summary>Moves to the next token, and returns its type.</summary>
    /// <exception cref="JsonException">The text is not JSON.</exception>
    /// <exception cref="FormatException">The batch is too large, which <see cref="ReadToEnd"/> reports.</exception>
    public JsonTokenType Read()
    {
        TryRead();
        return _items <= ApiArguments.MaxBatchKeys && _tokens <= MaxTokens ? TokenType : throw new FormatException();
    }

    /// <summary>Skips the remaining tokens.</summary>
    /// <exception cref="JsonException">The text is not JSON.</exception>
    /// <exception cref="ApiException">The batch is too large.</exception>
    public void ReadToEnd()
    {
        bool hasMore = true;
        while (hasMore) hasMore = TryRead();

        ApiArguments.BatchSize(_items);
        if (_tokens <= MaxTokens) return;
        throw new ApiException(ApiError.TooLarge, "The batch has more fields or tags than its entries may have.");
    }

    /// <summary>Returns whether the current property has the given name.</summary>
    public readonly bool HasName(JsonEncodedText name) => _reader.ValueTextEquals(name.EncodedUtf8Bytes);

    /// <summary>Returns whether the current token is not null, and throws unless it then has the given type.</summary>
    public readonly bool HasValue(JsonTokenType type)
    {
        if (TokenType == type) return true;
        return TokenType is JsonTokenType.Null ? false : throw new FormatException();
    }

    public readonly string GetName() => _reader.GetString()!;

    public readonly string? ReadString() => HasValue(JsonTokenType.String) ? _reader.GetString() : null;

    public readonly long? ReadInt64() => HasValue(JsonTokenType.Number) ? _reader.GetInt64() : null;

    public readonly bool? ReadBoolean() => TokenType is JsonTokenType.Null ? null : _reader.GetBoolean();

    /// <summary>Returns a copy of a key's bytes, so that the response does not need the request's body.</summary>
    public ReadOnlyMemory<byte>? ReadKey(bool isBase64)
    {
        if (!HasValue(JsonTokenType.String)) return null;

        int maxLength = _reader.ValueSpan.Length;
        if (_freeKeyBytes.Length < maxLength)
        {
            _freeKeyBytes = ByteArrays.Allocate(Math.Max(maxLength, Math.Min(KeyBlockBytes, json.Length)));
        }

        int length = isBase64 ? DecodeBase64(_freeKeyBytes.Span) : _reader.CopyString(_freeKeyBytes.Span);
        ReadOnlyMemory<byte> key = _freeKeyBytes[..length];
        _freeKeyBytes = _freeKeyBytes[length..];
        return key;
    }

    /// <summary>Decodes a value in base64 into the memory that its text has occupied.</summary>
    public readonly ReadOnlyMemory<byte>? ReadValue()
    {
        if (!HasValue(JsonTokenType.String)) return null;

        Memory<byte> text = json.Slice((int)_reader.TokenStartIndex + 1, _reader.ValueSpan.Length);
        return (ReadOnlyMemory<byte>)text[..DecodeBase64(text.Span)];
    }

    // Decodes a copy of the text, because the library's decoder that works in place is not vectorized.
    private readonly int DecodeBase64(Span<byte> destination)
    {
        byte[] copy = ByteArrays.Rent(ByteArrays.RoundUp(_reader.ValueSpan.Length));
        ReadOnlySpan<byte> text = copy.AsSpan(0, _reader.CopyString(copy));
        OperationStatus status = Base64.DecodeFromUtf8(text, destination, out _, out int length);
        ByteArrays.Return(copy);
        return status is OperationStatus.Done ? length : throw new FormatException();
    }

    private bool TryRead()
    {
        if (!_reader.Read()) return false;

        _tokens++;
        bool isEnd = TokenType is JsonTokenType.EndObject or JsonTokenType.EndArray;
        if (_reader.CurrentDepth == ItemDepth && !isEnd) _items++;
        return true;
    }
}
