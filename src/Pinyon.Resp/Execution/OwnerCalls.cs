using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>A command that treats each of its keys alike, divided into one procedure call for each owner.</summary>
/// <param name="Calls">The calls, each of which is the same command with some of the keys.</param>
/// <param name="CallOfKey">For each key of the command, in order: the index of its call.</param>
internal sealed record OwnerCalls(ProcedureCall[] Calls, int[] CallOfKey)
{
    /// <summary>The space that a writer needs beyond a string's bytes in order to write its length.</summary>
    private const int MaxHeaderBytes = 32;

    /// <summary>Divides a command according to the present owners of its keys.</summary>
    /// <param name="pipeline">The command's pipeline.</param>
    /// <param name="row">The command's row.</param>
    /// <param name="command">The whole command.</param>
    /// <param name="keys">The command's keys.</param>
    /// <param name="ownerOfSlot">Remembers the owners, so that a migration cannot put one key into two calls.</param>
    public static OwnerCalls Create(
        Pipeline pipeline, DataCommand row, StoredCommand command, CacheKey[] keys, Dictionary<int, string> ownerOfSlot)
    {
        List<(string Owner, List<int> KeyNumbers)> owners = [];
        int[] callOfKey = new int[keys.Length];
        for (int number = 0; number < keys.Length; number++)
        {
            int call = FindCall(keys[number].Slot);
            owners[call].KeyNumbers.Add(number);
            callOfKey[number] = call;
        }

        IEnumerable<ProcedureCall> calls = owners.Select(owner => CreateCall(
            row, command, owner.KeyNumbers, [.. owner.KeyNumbers.Select(n => keys[n])], pipeline.Session.Protocol));
        return new OwnerCalls([.. calls], callOfKey);

        int FindCall(int slot)
        {
            if (!ownerOfSlot.TryGetValue(slot, out string? name))
            {
                ownerOfSlot[slot] = name = pipeline.Group.Api.Local.GetOwner(slot).Name;
            }

            int index = owners.FindIndex(each => each.Owner == name);
            if (index >= 0) return index;
            owners.Add((name, []));
            return owners.Count - 1;
        }
    }

    /// <summary>Creates the call that runs a command for some of its keys.</summary>
    /// <param name="row">The command's row.</param>
    /// <param name="command">The whole command.</param>
    /// <param name="keyNumbers">The positions of the call's keys among the command's keys.</param>
    /// <param name="keys">The call's keys.</param>
    /// <param name="protocol">The protocol of the reply.</param>
    public static ProcedureCall CreateCall(
        DataCommand row, StoredCommand command, List<int> keyNumbers, CacheKey[] keys, RespProtocol protocol)
    {
        int step = row.Keys.Step;
        int length = command[0].Length + (3 * MaxHeaderBytes);
        foreach (int keyNumber in keyNumbers)
        {
            for (int i = 0; i < step; i++) length += command[1 + (keyNumber * step) + i].Length + MaxHeaderBytes;
        }

        using var part = new RespWriter();
        part.Buffer.ExpectedLength = Math.Min(length, command.Encoded.Length + MaxHeaderBytes);
        part.WriteArrayHeader(1 + (keyNumbers.Count * step));
        part.WriteBulkString(command[0].Span);
        foreach (int keyNumber in keyNumbers)
        {
            for (int i = 0; i < step; i++) part.WriteBulkString(command[1 + (keyNumber * step) + i].Span);
        }

        return RespProcedure.CreateCall(row.GetKind(command.Arguments), keys, part.Detach(), protocol);
    }
}
