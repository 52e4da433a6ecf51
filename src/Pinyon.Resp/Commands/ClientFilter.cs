using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>The conditions by which CLIENT LIST and CLIENT KILL select connections.</summary>
internal sealed class ClientFilter
{
    /// <summary>The conditions by option name. An option that is repeated replaces its earlier value.</summary>
    private readonly Dictionary<string, Func<RespSession, bool>> _conditions = new(StringComparer.Ordinal);

    public bool Matches(RespSession client) => _conditions.Values.All(condition => condition(client));

    /// <summary>Adds the conditions of CLIENT LIST. Returns the error reply if they are invalid.</summary>
    public string? ParseList(CommandArguments arguments)
    {
        if (arguments.Count == 2) return null;
        if (arguments.Count == 4 && arguments.Is(2, "TYPE"u8)) return AddType(arguments.Quote(3));
        if (arguments.Count == 3 || !arguments.Is(2, "ID"u8)) return RespErrors.Syntax;

        HashSet<long> ids = [];
        for (int i = 3; i < arguments.Count; i++)
        {
            if (!arguments.TryGetInt64(i, out long id)) return "ERR Invalid client ID";
            ids.Add(id);
        }

        _conditions["id"] = client => ids.Contains(client.Id);
        return null;
    }

    /// <summary>Adds the conditions of CLIENT KILL. Returns the error reply if they are invalid.</summary>
    public string? ParseKill(RespSession caller, CommandArguments arguments)
    {
        if (arguments.Count == 3) return AddOption(caller, "addr", arguments, index: 2);
        if (arguments.Count % 2 != 0) return RespErrors.Syntax;

        _conditions["skipme"] = client => client != caller;
        for (int i = 2; i < arguments.Count; i += 2)
        {
            if (AddOption(caller, arguments.Quote(i).ToLowerInvariant(), arguments, i + 1) is { } error) return error;
        }

        return null;
    }

    private string? AddOption(RespSession caller, string option, CommandArguments arguments, int index)
    {
        string value = arguments.Quote(index);
        switch (option)
        {
            case "id":
                bool isNumber = arguments.TryGetInt64(index, out long id);
                if (!isNumber || id < 1) return "ERR client-id should be greater than 0";
                _conditions[option] = client => client.Id == id;
                return null;
            case "type":
                return AddType(value);
            case "addr":
                _conditions[option] = client => $"{client.RemoteEndPoint}" == value;
                return null;
            case "laddr":
                _conditions[option] = client => $"{client.LocalEndPoint}" == value;
                return null;
            case "user":
                _conditions[option] = client => client.User == value;
                return null;
            case "skipme" when arguments.Is(index, "YES"u8):
                _conditions[option] = client => client != caller;
                return null;
            case "skipme" when arguments.Is(index, "NO"u8):
                _conditions.Remove(option);
                return null;
            default:
                return RespErrors.Syntax;
        }
    }

    private string? AddType(string type)
    {
        Func<RespSession, bool>? condition = type.ToLowerInvariant() switch
        {
            "normal" => static client => !client.IsSubscribed,
            "pubsub" => static client => client.IsSubscribed,
            "master" or "replica" or "slave" => static _ => false,
            _ => null,
        };
        if (condition is null) return $"ERR Unknown client type '{type}'";
        _conditions["type"] = condition;
        return null;
    }
}
