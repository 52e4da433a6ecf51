using System.Globalization;
using System.Text;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Compatibility;

/// <summary>
/// An HTTP API for clients of springcache, another cache server. Its endpoints read their parameters from the form
/// body or the query string. Those that change something need POST, because a browser sends GET for any link.
/// </summary>
internal sealed class SpringcacheApi(
    ServedGroup group, MemberList members, RequestBodyReader bodies, StreamingResponse streaming)
{
    private const int MaxExpireMinutes = 3 * 24 * 60;
    private const string UnknownPeer = "No member of this cluster has that name.";

    // These error messages are exactly those of springcache, the cache server that this API imitates, including their
    // language and spelling mistakes. Its clients may compare the text.
    private const string BadExpire = "请正确设置超时时间\"expire\"，单位：分钟";
    private const string ExpireOutOfRange = "过期时间设置有误，单位是分钟，最长过期时间不超过4320分钟（3天）";
    private const string BadHot = "Invaild Param \"hot\" ";
    private const string NoPeer = "peer is not allow empty!";

    private readonly ValueResponder _value = new(streaming, "application/octet-stream", [.. "value="u8], [.. "\n"u8]);

    /// <summary>
    /// Handles <c>/api/get?key={key}</c>, which responds with <c>value=</c> followed by the key's value.
    /// </summary>
    public Task GetAsync(HttpContext context) => _value.GetAsync(context, group);

    /// <summary>
    /// Handles <c>/api/set</c>, which stores a value. The parameters are <c>key</c>, <c>value</c>, <c>expire</c> (the
    /// time to live in minutes) and <c>hot</c>.
    /// </summary>
    public Task SetAsync(HttpContext context) => IsPost(context) ? StoreAsync(context) : RefuseMethodAsync(context);

    /// <summary>
    /// Handles <c>/setpeer</c>, which adds the node named by the <c>peer</c> parameter to this node's peers. A member
    /// is pinged immediately, because this node can otherwise take a second to notice that it is reachable again.
    /// </summary>
    public Task SetPeerAsync(HttpContext context) =>
        IsPost(context) ? AddPeerAsync(context) : RefuseMethodAsync(context);

    private static bool IsPost(HttpContext context) => HttpMethods.IsPost(context.Request.Method);

    private static Task RefuseMethodAsync(HttpContext context) =>
        HttpResponses.WriteMethodNotAllowedAsync(context, HttpMethods.Post);

    private async Task StoreAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (IoThreadLimits.MustLeaveToParse(body.Bytes.Length)) await IoThread.LeaveAsync();
        if (ParseSetRequest(context.Request, body, out CacheKey key, out CacheValue value) is { } error)
        {
            await HttpResponses.WriteErrorAsync(context, error);
            return;
        }

        // If the time to live is zero, delete the key instead of storing the value. The new value would expire
        // immediately, but the old value must still disappear.
        if (value.TimeToLive == TimeSpan.Zero) await group.DeleteAsync(key, context.RequestAborted);
        else await group.SetAsync(key, value, context.RequestAborted);
        body.Recycle();
        await HttpResponses.WriteLineAsync(context, "done");
    }

    private async Task AddPeerAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (IoThreadLimits.MustLeaveToParse(body.Bytes.Length)) await IoThread.LeaveAsync();
        if (ParsePeerName(context.Request, body, out string name) is { } error)
        {
            await HttpResponses.WriteErrorAsync(context, error);
            return;
        }

        if (!members.TryAddPeer(name))
        {
            await HttpResponses.WriteErrorAsync(context, RequestError.NotFound(UnknownPeer));
            return;
        }

        await members.PingAsync(name, context.RequestAborted);
        await HttpResponses.WriteLineAsync(context, $"set peer {name} successful");
    }

    private static RequestError? ParseSetRequest(
        HttpRequest request, RequestBody body, out CacheKey key, out CacheValue value)
    {
        key = default;
        value = default;
        RequestError? error = FormParser.Read(
            request, body.Bytes, ["key", "value", "expire", "hot"], out ReadOnlyMemory<byte>[] fields);
        if (error is not null) return error;

        ReadOnlySpan<byte> expire = fields[2].Span;
        ReadOnlySpan<byte> hot = fields[3].Span;
        bool isNumber = long.TryParse(expire, NumberStyles.AllowLeadingSign, provider: null, out long minutes);
        if (!isNumber || expire.Contains((byte)0)) return RequestError.BadRequest(BadExpire);
        if (minutes is < 0 or > MaxExpireMinutes) return RequestError.BadRequest(ExpireOutOfRange);
        bool isHot = hot.SequenceEqual("true"u8);
        if (!isHot && !hot.IsEmpty && !hot.SequenceEqual("false"u8)) return RequestError.BadRequest(BadHot);

        value = new CacheValue(fields[1], timeToLive: TimeSpan.FromMinutes(minutes)) { IsHot = isHot };
        return KeyPathParser.CreateKey(fields[0], out key);
    }

    private static RequestError? ParsePeerName(HttpRequest request, RequestBody body, out string name)
    {
        name = "";
        if (FormParser.Read(request, body.Bytes, ["peer"], out ReadOnlyMemory<byte>[] fields) is { } error)
        {
            return error;
        }

        name = Encoding.UTF8.GetString(fields[0].Span);
        return name.Length > 0 ? null : RequestError.BadRequest(NoPeer);
    }
}
