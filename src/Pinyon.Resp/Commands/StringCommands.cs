using Pinyon.Entries;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that read and write strings.</summary>
internal static class StringCommands
{
    private const RespPermissions ReadAndWrite = RespPermissions.Read | RespPermissions.Write;

    public static Command[] Rows { get; } =
    [
        new DataCommand("get", 2, ReadOnly | Fast, "Returns a key's value.", Get)
        {
            Route = DataRoute.Get, ReturnsValue = true,
        },
        new DataCommand("mget", -2, ReadOnly | Fast, "Returns the values of several keys.", GetMany)
        {
            Keys = KeyPositions.All, Route = DataRoute.MultiGet, ReturnsValue = true,
        },
        new DataCommand("getdel", 2, Write | Fast, "Returns a key's value and deletes the key.", GetAndDelete)
        {
            ReturnsValue = true, Permissions = ReadAndWrite,
        },
        new DataCommand("getex", -2, Write | Fast, "Returns a key's value and changes its expiration.", GetAndExpire)
        {
            ReturnsValue = true, Permissions = ReadAndWrite,
        },
        new DataCommand("getrange", 4, ReadOnly, "Returns a range of a value.", GetRange)
        {
            ReturnsValue = true, CopiedLength = GetMaxRangeLength,
        },
        new DataCommand("substr", 4, ReadOnly, "Returns a range of a value, like GETRANGE.", GetRange)
        {
            ReturnsValue = true, CopiedLength = GetMaxRangeLength,
        },
        new DataCommand("strlen", 2, ReadOnly | Fast, "Returns the length of a value.", GetLength),
        new DataCommand("set", -3, Write | DenyOom, "Stores a value, with an optional condition and expiration.", Set)
        {
            Route = DataRoute.Set,
            ReturnsValue = true,
            IsPlainWrite = static arguments =>
                SetOptions.TryParseSet(arguments, arguments.Count, out SetOptions options) && options.IsPlain,
            ReadsOldValue = static arguments => arguments.Count > 3
                && SetOptions.TryParseSet(arguments, arguments.Count, out SetOptions options)
                && options.ReturnsOldValue,
        },
        new DataCommand("setex", 4, Write | DenyOom, "Stores a value that expires after a number of seconds.", SetEx)
        {
            Route = DataRoute.Set, IsPlainWrite = static _ => true,
        },
        new DataCommand("psetex", 4, Write | DenyOom, "Stores a value that expires after some milliseconds.", PSetEx)
        {
            Route = DataRoute.Set, IsPlainWrite = static _ => true,
        },
        new DataCommand("setnx", 3, Write | DenyOom | Fast, "Stores a value unless the key exists.", SetManyIfAbsent),
        new DataCommand("getset", 3, Write | DenyOom | Fast, "Stores a value and returns the previous one.", GetAndSet)
        {
            ReturnsValue = true, Permissions = ReadAndWrite,
        },
        new DataCommand("mset", -3, Write | DenyOom, "Stores several values.", SetMany)
        {
            Keys = KeyPositions.Pairs, Route = DataRoute.MultiSet, IsPlainWrite = static _ => true,
        },
        new DataCommand("msetnx", -3, Write | DenyOom, "Stores several values unless a key exists.", SetManyIfAbsent)
        {
            Keys = KeyPositions.Pairs,
        },
        new DataCommand("append", 3, Write | DenyOom | Fast, "Appends bytes to a value.", Append)
        {
            AccessesValue = true,
        },
        new DataCommand("setrange", 4, Write | DenyOom, "Overwrites a range of a value.", SetRange)
        {
            // Count the padding, which makes a short command create a long value.
            AccessesValue = true,
            CopiedLength = static (arguments, _) =>
                arguments.TryGetInt64(2, out long offset) ? Math.Clamp(offset, 0, int.MaxValue) : 0,
        },
    ];

    /// <summary>Executes a variant of <c>SET</c> whose options have been parsed.</summary>
    /// <param name="arguments">The command, whose first argument is the key.</param>
    /// <param name="value">The value to store.</param>
    /// <param name="options">The command's options.</param>
    /// <param name="keyspace">The command's keys.</param>
    /// <param name="reply">Receives the reply.</param>
    /// <param name="tags">The encoded tags of the new entry.</param>
    public static void Store(
        CommandArguments arguments,
        ReadOnlySpan<byte> value,
        SetOptions options,
        Keyspace keyspace,
        RespWriter reply,
        ReadOnlyMemory<byte> tags = default)
    {
        if (options.ParseTime(arguments, keyspace.Now, out long? expiresAt) is { } invalidTime)
        {
            reply.WriteError(invalidTime);
            return;
        }

        ReadOnlySpan<byte> key = arguments[1];
        int start = reply.Length;
        if (options.ReturnsOldValue && WriteValue(key, keyspace, reply) is StringLookup.WrongType) return;

        EntryMetadata old = default;
        bool exists = !options.IsPlain && keyspace.TryPeek(key, out old);
        if (exists ? options.IfAbsent : options.IfPresent)
        {
            if (!options.ReturnsOldValue) reply.WriteNull();
            return;
        }

        // A value whose time has passed is stored and then removed, so that WATCH notices the write of a missing key.
        bool hasExpired = expiresAt <= keyspace.Now;
        EntryAttributes attributes = keyspace.CreateAttributes(hasExpired ? null : expiresAt) with { Tags = tags };
        if (exists && options.Expiration is ExpirationOption.Keep)
        {
            attributes = attributes with
            {
                ExpiresAt = old.Attributes.ExpiresAt,
                TimeToIdle = old.Attributes.TimeToIdle,
            };
        }

        if (keyspace.Set(key, value, attributes) is { } error)
        {
            reply.Truncate(start);
            reply.WriteError(error);
            return;
        }

        if (hasExpired) keyspace.Remove(key);
        keyspace.Notify(KeyspaceEvent.Set, key);
        if (expiresAt is not null) keyspace.Notify(KeyspaceEvent.Expire, key);
        if (hasExpired) keyspace.Notify(KeyspaceEvent.Expired, key);
        if (!options.ReturnsOldValue) reply.WriteOk();
    }

    private static void Get(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        WriteValue(arguments[1], keyspace, reply);

    private static void GetMany(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        reply.WriteArrayHeader(arguments.Count - 1);
        Span<bool> isHit = arguments.Count <= 1024 ? stackalloc bool[arguments.Count] : new bool[arguments.Count];
        for (int i = 1; i < arguments.Count; i++)
        {
            StringLookup lookup = keyspace.CopyUncounted(arguments[i], reply, offset: 0, int.MaxValue);
            if (lookup is not StringLookup.Found) reply.WriteNull();
            isHit[i] = lookup is not StringLookup.Missing;
        }

        // Count the reads only now, because a command whose reply becomes too large is executed again.
        for (int i = 1; i < arguments.Count; i++) keyspace.View.CountRead(arguments[i], isHit[i]);
    }

    private static void GetAndDelete(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (WriteValue(arguments[1], keyspace, reply) is not StringLookup.WrongType) keyspace.Delete(arguments[1]);
    }

    private static void GetAndExpire(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (!SetOptions.TryParseGetEx(arguments, out SetOptions options))
        {
            reply.WriteError(RespErrors.Syntax);
            return;
        }

        // As in Redis, an invalid time is reported only if the key holds a string.
        ReadOnlySpan<byte> key = arguments[1];
        bool isString = keyspace.PeekString(key, out EntryMetadata entry) is StringLookup.Found;
        if (options.ParseTime(arguments, keyspace.Now, out long? expiresAt) is { } error && isString)
        {
            reply.WriteError(error);
            return;
        }

        int start = reply.Length;
        if (WriteValue(key, keyspace, reply) is not StringLookup.Found) return;
        if (options.Expiration is ExpirationOption.None) return;

        string? refusal = expiresAt is { } time ? keyspace.Expire(key, entry, time) : keyspace.Persist(key, entry);
        if (refusal is null) return;
        reply.Truncate(start);
        reply.WriteError(refusal);
    }

    private static void GetRange(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (!arguments.TryGetInt64(2, out long first) || !arguments.TryGetInt64(3, out long last))
        {
            reply.WriteError(RespErrors.NotInteger);
            return;
        }

        if (!TryGetLength(arguments[1], keyspace, reply, out long length)) return;

        // A negative index counts from the end, and one before the start means the first byte.
        bool isReversed = first < 0 && last < first;
        first = Math.Clamp(first < 0 ? first + length : first, 0, length);
        last = Math.Clamp(last < 0 ? last + length : last, 0, length);
        int count = isReversed ? 0 : (int)Math.Max(0, last - first + 1);
        if (keyspace.CopyString(arguments[1], reply, first, count) is not StringLookup.Found)
        {
            reply.WriteBulkString(""u8);
        }
    }

    // Returns a length that GETRANGE does not exceed for any value of at most the given length.
    private static long GetMaxRangeLength(CommandArguments arguments, long valueLength)
    {
        if (!arguments.TryGetInt64(2, out long first) || !arguments.TryGetInt64(3, out long last)) return 0;
        return (first < 0) == (last < 0) ? (long)Int128.Clamp((Int128)last - first + 1, 0, valueLength) : valueLength;
    }

    private static void GetLength(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (TryGetLength(arguments[1], keyspace, reply, out long length)) reply.WriteInteger(length);
    }

    private static void Set(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (SetOptions.TryParseSet(arguments, arguments.Count, out SetOptions options))
        {
            Store(arguments, arguments[2], options, keyspace, reply);
        }
        else
        {
            reply.WriteError(RespErrors.Syntax);
        }
    }

    private static void SetEx(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        Store(arguments, arguments[3], SetOptions.ForSetEx, keyspace, reply);

    private static void PSetEx(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        Store(arguments, arguments[3], SetOptions.ForPSetEx, keyspace, reply);

    private static void GetAndSet(CommandArguments arguments, Keyspace keyspace, RespWriter reply) =>
        Store(arguments, arguments[2], new SetOptions { ReturnsOldValue = true }, keyspace, reply);

    private static void SetMany(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        string? error = arguments.Count % 2 == 0 ? RespErrors.WrongArity("mset") : StorePairs(arguments, keyspace);
        if (error is null) reply.WriteOk();
        else reply.WriteError(error);
    }

    private static void SetManyIfAbsent(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (arguments.Count % 2 == 0)
        {
            reply.WriteError(RespErrors.WrongArity("msetnx"));
            return;
        }

        for (int i = 1; i < arguments.Count; i += 2)
        {
            if (!keyspace.Contains(arguments[i])) continue;
            reply.WriteInteger(0);
            return;
        }

        if (StorePairs(arguments, keyspace) is not { } error)
        {
            reply.WriteInteger(1);
            return;
        }

        // None of the keys existed, so the values that were stored before the failure can be withdrawn.
        for (int i = 1; i < arguments.Count && keyspace.Contains(arguments[i]); i += 2) keyspace.Delete(arguments[i]);
        reply.WriteError(error);
    }

    // Stores the values of MSET, up to the first one that is refused, and returns the error text for that one.
    private static string? StorePairs(CommandArguments arguments, Keyspace keyspace)
    {
        for (int i = 1; i < arguments.Count; i += 2)
        {
            if (keyspace.Set(arguments[i], arguments[i + 1], keyspace.CreateAttributes()) is { } error) return error;
            keyspace.Notify(KeyspaceEvent.Set, arguments[i]);
        }

        return null;
    }

    private static void Append(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        if (!TryGetLength(arguments[1], keyspace, reply, out long length)) return;
        if (keyspace.SetRange(arguments[1], length, arguments[2]) is { } error)
        {
            reply.WriteError(error);
            return;
        }

        keyspace.Notify(KeyspaceEvent.Append, arguments[1]);
        reply.WriteInteger(length + arguments[2].Length);
    }

    private static void SetRange(CommandArguments arguments, Keyspace keyspace, RespWriter reply)
    {
        bool isInteger = arguments.TryGetInt64(2, out long offset);
        if (!isInteger || offset < 0)
        {
            reply.WriteError(isInteger ? "ERR offset is out of range" : RespErrors.NotInteger);
            return;
        }

        ReadOnlySpan<byte> bytes = arguments[3];
        if (!TryGetLength(arguments[1], keyspace, reply, out long length)) return;
        if (bytes.IsEmpty)
        {
            reply.WriteInteger(length);
        }
        else if (keyspace.SetRange(arguments[1], offset, bytes) is { } error)
        {
            reply.WriteError(error);
        }
        else
        {
            keyspace.Notify(KeyspaceEvent.SetRange, arguments[1]);
            reply.WriteInteger(Math.Max(length, offset + bytes.Length));
        }
    }

    // Writes the reply of GET: the value, null or an error.
    private static StringLookup WriteValue(ReadOnlySpan<byte> key, Keyspace keyspace, RespWriter reply)
    {
        StringLookup lookup = keyspace.CopyString(key, reply);
        if (lookup is StringLookup.Missing) reply.WriteNull();
        if (lookup is StringLookup.WrongType) reply.WriteError(RespErrors.WrongType);
        return lookup;
    }

    // Gets the length of a string, which is 0 for a missing key. Writes an error and returns false for another type.
    private static bool TryGetLength(ReadOnlySpan<byte> key, Keyspace keyspace, RespWriter reply, out long length)
    {
        StringLookup lookup = keyspace.PeekString(key, out EntryMetadata entry);
        length = lookup is StringLookup.Found ? entry.Length : 0;
        if (lookup is StringLookup.WrongType) reply.WriteError(RespErrors.WrongType);
        return lookup is not StringLookup.WrongType;
    }
}
