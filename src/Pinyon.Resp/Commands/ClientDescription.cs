using Pinyon.Messages;
using Pinyon.Resp.Connections;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Commands;

/// <summary>Formats the line that CLIENT INFO and CLIENT LIST show for a connection.</summary>
internal static class ClientDescription
{
    /// <summary>Returns the line. The connection may be running a command on another thread.</summary>
    public static string Format(RespSession client)
    {
        int queued = client.Features.Get<MultiState>() is { IsOpen: true } multi ? multi.Commands.Count : -1;
        TrackingClient? tracking = client.Features.Get<TrackingClient>();
        string flags = FormatFlags(client.IsSubscribed, isQueuing: queued >= 0, tracking);
        long redirectId = tracking?.Options.RedirectId ?? -1;
        int input = client.InputBytes;
        int output = client.OutputBytes;

        // The constant fields describe internals of Redis. Client libraries fail to parse a line without them.
        return $"id={client.Id} addr={client.RemoteEndPoint} laddr={client.LocalEndPoint} fd=-1 name={client.Name} "
            + $"age={(long)client.Age.TotalSeconds} idle={(long)client.IdleTime.TotalSeconds} flags={flags} "
            + $"db={client.Database} sub={Count(SubscriptionKind.Channel)} psub={Count(SubscriptionKind.Pattern)} "
            + $"ssub={Count(SubscriptionKind.ShardChannel)} multi={queued} "
            + $"qbuf={input} qbuf-free=0 argv-mem=0 multi-mem=0 obl=0 oll=0 omem={output} tot-mem={input + output} "
            + $"events=r cmd={client.LastCommand?.Name ?? "NULL"} user={client.User} redir={redirectId} "
            + $"resp={(int)client.Protocol} lib-name={client.LibraryName} lib-ver={client.LibraryVersion}\n";

        int Count(SubscriptionKind kind) => client.Features.Get<Subscriber>()?.Count(kind) ?? 0;
    }

    private static string FormatFlags(bool isSubscribed, bool isQueuing, TrackingClient? tracking)
    {
        string flags = "";
        if (isSubscribed) flags += 'P';
        if (isQueuing) flags += 'x';
        if (tracking is not null) flags += 't';
        if (tracking is { IsRedirectBroken: true }) flags += 'R';
        if (tracking is { Options.IsBroadcast: true }) flags += 'B';
        return flags is "" ? "N" : flags;
    }
}
