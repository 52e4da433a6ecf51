using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Commands;

/// <summary>Formats the line that CLIENT INFO and CLIENT LIST show for a connection.</summary>
internal static class ClientDescription
{
    /// <summary>Returns the line. The connection may be running a command on another thread.</summary>
    public static string Format(RespSession client)
    {
        int queued = client.Features.Get<MultiState>() is { IsOpen: true } multi ? multi.Commands.Count : -1;
        string flags = (client.IsSubscribed ? "P" : "") + (queued >= 0 ? "x" : "");
        int input = client.InputBytes;
        int output = client.OutputBytes;

        // The constant fields describe internals of Redis. Client libraries fail to parse a line without them.
        return $"id={client.Id} addr={client.RemoteEndPoint} laddr={client.LocalEndPoint} fd=-1 name={client.Name} "
            + $"age={(long)client.Age.TotalSeconds} idle={(long)client.IdleTime.TotalSeconds} "
            + $"flags={(flags is "" ? "N" : flags)} db={client.Database} sub=0 psub=0 ssub=0 multi={queued} "
            + $"qbuf={input} qbuf-free=0 argv-mem=0 multi-mem=0 obl=0 oll=0 omem={output} tot-mem={input + output} "
            + $"events=r cmd={client.LastCommand?.Name ?? "NULL"} user={client.User} redir=-1 "
            + $"resp={(int)client.Protocol} lib-name={client.LibraryName} lib-ver={client.LibraryVersion}\n";
    }
}
