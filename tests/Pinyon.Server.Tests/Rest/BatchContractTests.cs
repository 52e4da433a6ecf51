using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Server.Api;
using Pinyon.Server.Rest.Contracts;
using Pinyon.Server.Rest.Data;

namespace Pinyon.Server.Tests.Rest;

/// <summary>
/// Compares the server's reader and writer of batches with the serializer of the contract types, which the OpenAPI
/// document describes and the <c>pinyon</c> command uses.
/// </summary>
public sealed class BatchContractTests
{
    private static readonly CacheException Failure = new(CacheFailure.TooLarge, "Too large.");

    private static RestJsonContext Json => RestJsonContext.Strict;

    [Fact]
    public void The_reader_accepts_every_field_of_the_contract()
    {
        foreach (JsonPropertyInfo field in Json.BatchSetEntry.Properties)
        {
            var entry = new JsonObject { ["key"] = "k", ["value"] = "" };
            entry.TryAdd(field.Name, null);
            ReadEntries($$"""{"entries": [{{entry}}]}""").Items.Count.ShouldBe(1, field.Name);
        }

        foreach (JsonPropertyInfo list in Json.BatchGetRequest.Properties.Concat(Json.BatchDeleteRequest.Properties))
        {
            ReadKeys($$"""{"{{list.Name}}": ["aGk="]}""").Items.Count.ShouldBe(1, list.Name);
        }
    }

    [Fact]
    public void The_reader_finds_what_the_serializer_has_written()
    {
        byte[] value = new byte[1_000];
        new Random(1).NextBytes(value);
        BatchSetEntry[] entries =
        [
            new() { Key = "松\"+", Value = value, ContentType = "a/b", TtlMs = 5, IdleMs = 7, Tags = ["x"], Flags = 6 },
            new() { KeyBase64 = [0xFB, 0xFF], Value = Array.Empty<byte>(), IfAbsent = true },
            new() { Key = "c", Value = value, IfVersion = "12" },
        ];

        BatchItems<BatchWrite> read = ReadEntries(
            JsonSerializer.Serialize(new() { Entries = entries }, RestJsonContext.Default.BatchSetRequest));

        read.IsBase64.ShouldBe([false, true, false]);
        read.Items.Select(write => write.Key.Bytes.ToArray()).ShouldBe(entries.Select(entry => entry.GetKeyBytes()));
        read.Items.Select(write => write.Value.Bytes.ToArray()).ShouldBe([value, [], value]);
        read.Items.Select(write => write.Condition)
            .ShouldBe([WriteCondition.Always, WriteCondition.IfAbsent, WriteCondition.IfVersion(12)]);
        CacheValue first = read.Items[0].Value;
        (first.ContentType, first.Flags, first.Tags!.Single()).ShouldBe(("a/b", 6u, "x"));
        (first.TimeToLive, first.TimeToIdle).ShouldBe((TimeSpan.FromMilliseconds(5), TimeSpan.FromMilliseconds(7)));
    }

    [Fact]
    public void The_reader_accepts_no_damaged_body_that_the_serializer_rejects()
    {
        const string Valid = """
            {"entries":[{"key":"a\u0062","value":"a\/8=","ttlMs":10,"tags":["t"],"ifAbsent":true},
            {"keyBase64":"AA==","value":"","contentType":null,"flags":2}]}
            """;
        string[] pieces =
            ["", "null", "[", "]", "{", "}", ",", ":", "\"", "1.5", "-", "\\ud800", "\"key\":\"k\",", "="];
        var random = new Random(115);
        int accepted = 0;
        for (int i = 0; i < 2_000; i++)
        {
            int at = random.Next(Valid.Length - 4);
            string body = Valid.Remove(at, random.Next(5)).Insert(at, pieces[random.Next(pieces.Length)]);
            List<BatchWrite> writes;
            try
            {
                writes = ReadEntries(body).Items;
            }
            catch (ApiException)
            {
                continue;
            }

            accepted++;
            IReadOnlyList<BatchSetEntry> expected = JsonSerializer.Deserialize(body, Json.BatchSetRequest)!.Entries;
            writes.Select(write => write.Key.Bytes.ToArray())
                .ShouldBe(expected.Select(each => each.GetKeyBytes()), body);
            writes.Select(write => write.Value.Bytes.ToArray())
                .ShouldBe(expected.Select(each => each.Value!.Value.ToArray()), body);
        }

        accepted.ShouldBeInRange(20, 1_000);
    }

    [Fact]
    public void The_writer_writes_every_field_of_the_contract_as_the_serializer_would()
    {
        var entry = new CacheEntry { Bytes = new byte[60_001], Version = 9, TimeToLive = TimeSpan.FromSeconds(1) };
        entry = entry with { IsStale = true };
        BatchGetResult[] gets = [new() { Key = "松\n", Entry = entry }, new() { Key = "b", Error = Failure }];
        BatchSetResult[] sets = [new() { Key = "a", Version = ulong.MaxValue }, new() { Key = "b", Error = Failure }];
        BatchRemoveResult[] deletes = [new() { Key = "a", IsRemoved = true }, new() { Key = "b", Error = Failure }];

        ShouldMatch(writer => writer.Write(gets), Json.BatchGetResponse, Json.BatchGetOutcome)
            .Results[0].Value!.Value.ToArray().ShouldBe(entry.Bytes.ToArray());
        ShouldMatch(writer => writer.Write(sets), Json.BatchSetResponse, Json.BatchSetOutcome);
        ShouldMatch(writer => writer.Write(deletes), Json.BatchDeleteResponse, Json.BatchDeleteOutcome);
    }

    private static T ShouldMatch<T>(
        Func<BatchResponseWriter, IEnumerable<int>> write, JsonTypeInfo<T> responseType, JsonTypeInfo itemType)
    {
        using var output = new MemoryStream();
        using (var json = new Utf8JsonWriter(output, new() { Encoder = Json.Options.Encoder }))
        {
            write(new BatchResponseWriter(json, [false, true], NullLogger.Instance)).Last().ShouldBe(1);
        }

        string text = Encoding.UTF8.GetString(output.ToArray());
        T response = JsonSerializer.Deserialize(text, responseType)!;
        JsonSerializer.Serialize(response, responseType).ShouldBe(text);
        JsonNode.Parse(text)!["results"]!.AsArray().SelectMany(item => item!.AsObject().Select(field => field.Key))
            .Distinct(StringComparer.Ordinal)
            .ShouldBe(itemType.Properties.Select(field => field.Name), ignoreOrder: true);
        return response;
    }

    private static BatchItems<CacheKey> ReadKeys(string body) =>
        BatchRequestReader.ReadKeys(Encoding.UTF8.GetBytes(body), maxKeys: 1);

    private static BatchItems<BatchWrite> ReadEntries(string body) =>
        BatchRequestReader.ReadEntries(Encoding.UTF8.GetBytes(body), maxEntries: 1, collections: null!);
}
