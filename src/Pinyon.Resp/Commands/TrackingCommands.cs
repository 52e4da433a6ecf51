using Pinyon.KeyEvents;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Commands;

/// <summary>The subcommands of CLIENT for client-side caching.</summary>
internal static class TrackingCommands
{
    private const CommandFlags Common = CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;

    public static Command[] Rows { get; } =
    [
        new AsyncSessionCommand("client|tracking", -3, Common, "Turns invalidations on or off.", TrackingAsync)
        {
            Permissions = RespPermissions.Read,
        },
        new SessionCommand("client|caching", 3, Common, "Says whether to track the next command's keys.", Caching),
        new SessionCommand("client|getredir", 2, Common, "Returns the receiver of the invalidations.", GetRedirect),
        new SessionCommand("client|trackinginfo", 2, Common, "Returns the tracking options.", TrackingInfo),
    ];

    private static async ValueTask TrackingAsync(RespSession session, StoredCommand call, RespWriter reply)
    {
        string? error = Parse(session, call.Arguments, out TrackingOptions options);
        if (error is null && call.Arguments.Is(2, "off"u8))
        {
            session.Features.Remove<TrackingClient>();
        }
        else
        {
            error ??= call.Arguments.Is(2, "on"u8) ? await EnableAsync(session, options) : RespErrors.Syntax;
        }

        if (error is null) reply.WriteOk();
        else reply.WriteError(error);
    }

    // Returns an error text if the options are refused.
    private static async Task<string?> EnableAsync(RespSession session, TrackingOptions options)
    {
        TrackingClient? existing = session.Features.Get<TrackingClient>();
        if (FindConflict(existing?.Options, options) is { } conflict) return conflict;

        CacheKey[] added = options is { IsBroadcast: true, Prefixes: [] } ? [default(CacheKey)] : options.Prefixes;
        options = options with { Prefixes = [.. added.Union(existing?.Options.Prefixes ?? [])] };
        ClientTracker tracker = session.Server.Features.GetRequired<ClientTracker>();
        TrackingClient client = existing ?? new TrackingClient(session, tracker);
        if (!tracker.TryEnable(client, options, out Task enabled))
        {
            return $"ERR The clients of one node can track at most {KeyWatcher.MaxPrefixes} distinct prefixes, and "
                + "those with one of several tokens half as many.";
        }

        client.HasCachingException = false;
        session.Features.Set(client);
        await enabled;
        return null;
    }

    private static string? Parse(RespSession session, CommandArguments arguments, out TrackingOptions options)
    {
        options = new TrackingOptions();
        for (int i = 3; i < arguments.Count; i++)
        {
            bool hasValue = i + 1 < arguments.Count;
            string? error = null;
            if (arguments.Is(i, "bcast"u8)) options = options with { IsBroadcast = true };
            else if (arguments.Is(i, "optin"u8)) options = options with { IsOptIn = true };
            else if (arguments.Is(i, "optout"u8)) options = options with { IsOptOut = true };
            else if (arguments.Is(i, "noloop"u8)) options = options with { IsNoLoop = true };
            else if (hasValue && arguments.Is(i, "prefix"u8)) error = AddPrefix(arguments[++i], ref options);
            else if (hasValue && arguments.Is(i, "redirect"u8)) error = Redirect(session, arguments[++i], ref options);
            else error = RespErrors.Syntax;
            if (error is not null) return error;
        }

        return null;
    }

    private static string? AddPrefix(ReadOnlySpan<byte> prefix, ref TrackingOptions options)
    {
        if (prefix.Length > KeyWatcher.MaxPrefixLength || options.Prefixes.Length == KeyWatcher.MaxPrefixes)
        {
            return $"ERR At most {KeyWatcher.MaxPrefixes} prefixes of {KeyWatcher.MaxPrefixLength} bytes "
                + "can be tracked.";
        }

        options = options with { Prefixes = [.. options.Prefixes, new CacheKey(prefix.ToArray())] };
        return null;
    }

    private static string? Redirect(RespSession session, ReadOnlySpan<byte> argument, ref TrackingOptions options)
    {
        if (options.RedirectId != 0) return "ERR A client can only redirect to a single other client";
        if (!RespNumbers.TryParseInt64(argument, out long id)) return RespErrors.NotInteger;
        if (session.Server.FindSession(id)?.Grant?.AllowsGroup(session.GroupName, RespPermissions.Read) is not true)
        {
            const string Error = "ERR The client ID you want redirect to does not exist";
            bool isAlone = session.Server.Node.Members.Length == 1;
            return isAlone ? Error : $"{Error} on this node. Open both connections to the same node";
        }

        options = options with { RedirectId = id };
        return null;
    }

    private static string? FindConflict(TrackingOptions? current, TrackingOptions next)
    {
        const string Switching =
            "before disabling tracking for this client, and then re-enabling it with a different mode.";
        if (!next.IsBroadcast && next.Prefixes.Length > 0) return "ERR PREFIX option requires BCAST mode to be enabled";
        if (current is not null && current.IsBroadcast != next.IsBroadcast)
        {
            return $"ERR You can't switch BCAST mode on/off {Switching}";
        }

        if (next.IsBroadcast && (next.IsOptIn || next.IsOptOut))
        {
            return "ERR OPTIN and OPTOUT are not compatible with BCAST";
        }

        if (next.IsOptIn && next.IsOptOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
        bool switchesOption = (current, next) is ({ IsOptIn: true }, { IsOptOut: true })
            or ({ IsOptOut: true }, { IsOptIn: true });
        return switchesOption
            ? $"ERR You can't switch OPTIN/OPTOUT mode {Switching}"
            : FindOverlap(current?.Prefixes ?? [], next.Prefixes);
    }

    private static string? FindOverlap(CacheKey[] existing, CacheKey[] added)
    {
        for (int i = 0; i < added.Length; i++)
        {
            string? error = FindOverlap(added[i], existing, "an existing")
                ?? FindOverlap(added[i], added.AsSpan(i + 1), "another provided");
            if (error is not null) return error;
        }

        return null;
    }

    private static string? FindOverlap(CacheKey prefix, ReadOnlySpan<CacheKey> others, string description)
    {
        foreach (CacheKey other in others)
        {
            if (prefix.Bytes.Span.StartsWith(other.Bytes.Span) || other.Bytes.Span.StartsWith(prefix.Bytes.Span))
            {
                return $"ERR Prefix '{prefix}' overlaps with {description} prefix '{other}'. Prefixes for a single "
                    + "client must not overlap.";
            }
        }

        return null;
    }

    private static void Caching(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        bool isYes = arguments.Is(2, "yes"u8);
        if (session.Features.Get<TrackingClient>() is not { } client)
        {
            reply.WriteError("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or "
                + "OPTOUT mode enabled");
        }
        else if (!isYes && !arguments.Is(2, "no"u8))
        {
            reply.WriteError(RespErrors.Syntax);
        }
        else if (isYes ? client.Options.IsOptIn : client.Options.IsOptOut)
        {
            client.HasCachingException = true;
            reply.WriteOk();
        }
        else
        {
            reply.WriteError(isYes
                ? "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
                : "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
        }
    }

    private static void GetRedirect(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteInteger(session.Features.Get<TrackingClient>()?.Options.RedirectId ?? -1);

    private static void TrackingInfo(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        TrackingClient? client = session.Features.Get<TrackingClient>();
        string[] flags = client is null ? ["off"] : [.. GetFlags(client)];
        CacheKey[] prefixes = client?.Options.Prefixes ?? [];
        reply.WriteMapHeader(3);
        reply.WriteBulkString("flags"u8);
        reply.WriteSetHeader(flags.Length);
        foreach (string flag in flags) reply.WriteBulkString(flag);
        reply.WriteBulkString("redirect"u8);
        GetRedirect(session, arguments, reply);
        reply.WriteBulkString("prefixes"u8);
        reply.WriteArrayHeader(prefixes.Length);
        foreach (CacheKey prefix in prefixes) reply.WriteBulkString(prefix.Bytes.Span);
    }

    private static IEnumerable<string> GetFlags(TrackingClient client)
    {
        yield return "on";
        if (client.Options.IsBroadcast) yield return "bcast";
        if (client.Options.IsOptIn) yield return "optin";
        if (client.Options.IsOptOut) yield return "optout";
        if (client.HasCachingException) yield return client.Options.IsOptIn ? "caching-yes" : "caching-no";
        if (client.Options.IsNoLoop) yield return "noloop";
        if (client.IsRedirectBroken) yield return "broken_redirect";
    }
}
