using System.Globalization;
using System.Text;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http;

/// <summary>The dialect of springcache. Fields come from the form or the query, with any method.</summary>
internal sealed class SpringcacheApi(Keyspace keyspace, MemberList members, RequestBodies bodies, LongAnswer longAnswer)
{
    private const int MostMinutes = 3 * 24 * 60;

    // Clients may compare these texts, so they keep the original's language and spelling.
    private const string BadExpire = "请正确设置超时时间\"expire\"，单位：分钟";
    private const string ExpireOutOfRange = "过期时间设置有误，单位是分钟，最长过期时间不超过4320分钟（3天）";
    private const string BadHot = "Invaild Param \"hot\" ";
    private const string NoPeer = "peer is not allow empty!";

    private readonly ValueAnswer _value = new(longAnswer, "application/octet-stream", [.. "value="u8], [.. "\n"u8]);

    /// <summary><c>/api/get?key={key}</c></summary>
    public Task GetAsync(HttpContext context) => _value.GetAsync(context, keyspace);

    /// <summary><c>/api/set</c> with the fields key, value, expire (minutes) and hot.</summary>
    public async Task SetAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (ReadSet(context.Request, body, out CacheKey key, out CacheValue value) is { } fault)
        {
            await Replies.FaultAsync(context, fault);
            return;
        }

        // An entry that has expired already still replaces the one before it.
        if (value.TimeToLive == TimeSpan.Zero) await keyspace.DeleteAsync(key, context.RequestAborted);
        else await keyspace.SetAsync(key, value, context.RequestAborted);
        await Replies.LineAsync(context, "done");
    }

    /// <summary><c>/setpeer</c> with the field peer: probes a member now, instead of within a second.</summary>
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
        (key, value) = (default, default);
        RequestFault? fault = Form.Read(
            request, body.Bytes, ["key", "value", "expire", "hot"], out ReadOnlyMemory<byte>[] fields);
        if (fault is not null) return fault;

        ReadOnlySpan<byte> expire = fields[2].Span, hot = fields[3].Span;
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
