using System.Text;
using System.Text.Json;
using Pinyon.Load.Targets;
using Pinyon.Load.Values;

namespace Pinyon.Load.Tests.Targets;

public sealed class SdcsJsonTests
{
    private readonly ValueText _values = new(40, new Random(1));

    [Fact]
    public void WriteObject_writes_a_JSON_object_of_the_keys_and_their_values()
    {
        var request = new LoadRequest { Nonce = 3, Keys = { 0, 99_999_999, 7 } };

        Dictionary<string, string> members =
            JsonSerializer.Deserialize<Dictionary<string, string>>(SdcsJson.WriteObject(request, _values))!;

        members.Keys.ShouldBe(["key-0", "key-99999999", "key-7"]);
        _values.IsValid(7, Encoding.UTF8.GetBytes(members["key-7"])).ShouldBeTrue();
    }

    [Fact]
    public void TryRead_accepts_a_valid_response_from_a_node() =>
        TryRead($$"""{"key-7": "{{Value(7)}}"}""").ShouldBeTrue();

    [Theory]
    [InlineData("")]
    [InlineData("{")]
    [InlineData("{}")]
    [InlineData("7")]
    [InlineData("""{"key-7": 7}""")]
    [InlineData("""{"key-7": "some value"}""")]
    public void TryRead_rejects_a_malformed_response(string json) => TryRead(json).ShouldBeFalse();

    [Fact]
    public void TryRead_rejects_the_response_for_another_key() =>
        TryRead($$"""{"key-8": "{{Value(8)}}"}""").ShouldBeFalse();

    private bool TryRead(string json) => SdcsJson.IsValidResponse(Encoding.UTF8.GetBytes(json), 7, _values);

    private string Value(int key) => Encoding.UTF8.GetString(_values.ToBytes(key, nonce: 1));
}
