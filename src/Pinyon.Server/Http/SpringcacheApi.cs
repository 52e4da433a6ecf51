using System.Globalization;
using System.Text;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http;

/// <summary>
/// The HTTP API that is compatible with springcache. Its endpoints accept any HTTP method, and read their parameters
/// from the form body or the query string.
/// </summary>
internal sealed class SpringcacheApi(Keyspace keyspace, MemberList members, RequestBodies bodies, LongAnswer longAnswer)
{
    private const int MostMinutes = 3 * 24 * 60;

    // These error messages keep springcache's original language and spelling, because its clients may compare them.
    private const string BadExpire = "请正确设置超时时间\"expire\"，单位：分钟";
    private const string ExpireOutOfRange = "过期时间设置有误，单位是分钟，最长过期时间不超过4320分钟（3天）";
    private const string BadHot = "Invaild Param \"hot\" ";
    private const string NoPeer = "peer is not allow empty!";

    private readonly ValueAnswer _value = new(longAnswer, "application/octet-stream", [.. "value="u8], [.. "\n"u8]);

    /// <summary>
    /// Handles <c>/api/get?key={key}</c>, which responds with <c>value=</c> followed by the key's value.
    /// </summary>
    public Task GetAsync(HttpContext context) => _value.GetAsync(context, keyspace);

    /// <summary>
    /// Handles <c>/api/set</c>, which stores a value. The parameters are <c>key</c>, <c>value</c>, <c>expire</c> (the
    /// time to live in minutes) and <c>hot</c>.
    /// </summary>
    public async Task SetAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (ReadSet(context.Request, body, out CacheKey key, out CacheValue value) is { } fault)
        {
            await Replies.FaultAsync(context, fault);
            return;
        }

        // With a time to live of zero, the new value expires immediately but must still replace the old one, so delete
        // the key.
        if (value.TimeToLive == TimeSpan.Zero) await keyspace.DeleteAsync(key, context.RequestAborted);
        else await keyspace.SetAsync(key, value, context.RequestAborted);
        await Replies.LineAsync(context, "done");
    }

    /// <summary>
    /// Handles <c>/setpeer</c>, which pings the member named by the <c>peer</c> parameter immediately instead of
    /// waiting up to a second for the next probe.
    /// </summary>
    public async Task SetPeerAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (ReadPeer(context.Request, body, out string name) is { } fault)
        {
            await Replies.FaultAsync(context, fault);
            return;
        }

        await members.PingAsync(name, context.RequestAborted);
        await Replies.LineAsync(context, $"set peer {name} successful");
    }

    private static RequestFault? ReadSet(HttpRequest request, RequestBody body, out CacheKey key, out CacheValue value)
    {
        key = default;
        value = default;
        RequestFault? fault = Form.Read(
            request, body.Bytes, ["key", "value", "expire", "hot"], out ReadOnlyMemory<byte>[] fields);
        if (fault is not null) return fault;

        ReadOnlySpan<byte> expire = fields[2].Span;
        ReadOnlySpan<byte> hot = fields[3].Span;
        bool isNumber = long.TryParse(expire, NumberStyles.AllowLeadingSign, provider: null, out long minutes);
        if (!isNumber || expire.Contains((byte)0)) return RequestFault.Bad(BadExpire);
        if (minutes is < 0 or > MostMinutes) return RequestFault.Bad(ExpireOutOfRange);
        bool isHot = hot.SequenceEqual("true"u8);
        if (!isHot && !hot.IsEmpty && !hot.SequenceEqual("false"u8)) return RequestFault.Bad(BadHot);

        value = new CacheValue(fields[1], TimeToLive: TimeSpan.FromMinutes(minutes)) { IsHot = isHot };
        return KeyPath.ToKey(fields[0], out key);
    }

    private RequestFault? ReadPeer(HttpRequest request, RequestBody body, out string name)
    {
        name = "";
        if (Form.Read(request, body.Bytes, ["peer"], out ReadOnlyMemory<byte>[] fields) is { } fault) return fault;
        if (fields[0].IsEmpty) return RequestFault.Bad(NoPeer);
        name = members.Names.FirstOrDefault(known => Ascii.Equals(fields[0].Span, known), "");
        return name.Length > 0 ? null : RequestFault.Missing("No member of this cluster has that name.");
    }
}
