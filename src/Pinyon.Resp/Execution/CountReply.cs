using System.Text;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>Combines the results of the parts of an MSET, DEL, UNLINK, EXISTS or TOUCH.</summary>
internal sealed class CountReply
{
    private long _count;

    /// <summary>The first error of a part, or null.</summary>
    public string? Error { get; private set; }

    /// <summary>Adds the outcome of a plain operation, or a failure.</summary>
    public void Add(in ItemOutcome outcome)
    {
        if (outcome.Error is { } error) Error ??= FailureErrors.ToError(error);
        else if (outcome.IsRemoved) _count++;
    }

    /// <summary>Adds the reply of a procedure.</summary>
    public void Add(ReadOnlySpan<byte> reply)
    {
        if (reply is [(byte)'-', .. var error, _, _]) Error ??= Encoding.UTF8.GetString(error);
        if (reply is [(byte)':', .. var digits, _, _] && RespNumbers.TryParseInt64(digits, out long count))
        {
            _count += count;
        }
    }

    /// <summary>Writes the first error, or else OK for an MSET and the sum of the counts for other commands.</summary>
    public void WriteTo(RespWriter output, DataCommand row)
    {
        if (Error is not null) output.WriteError(Error);
        else if (row.Route is DataRoute.MultiSet) output.WriteOk();
        else output.WriteInteger(_count);
    }
}
