using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text;
using Pinyon.Cli.Client;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary><c>pinyon set</c>: stores a value from an argument or from standard input.</summary>
internal sealed class SetCommand : KeyCommand
{
    private const string TextContentType = "text/plain; charset=utf-8";

    private readonly Argument<string?> _value = new("value")
    {
        Description = "The value. If it is omitted, or is - without a preceding --, it is read from standard input.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    private readonly Option<string?> _timeToLive =
        TextOption("--ttl", "duration", "Expire the entry after this time, such as 60s, 5m or 7d.");

    private readonly Option<string?> _timeToIdle =
        TextOption("--idle", "duration", "Expire the entry when it is unused for this time.");

    private readonly Option<string[]> _tags = new("--tag")
    {
        Description = "A tag for 'pinyon invalidate'. Repeat the option for more tags.",
    };

    private readonly Option<string?> _contentType =
        TextOption("--content-type", "type", "The media type to store with the value.");

    private readonly Option<bool> _ifAbsent = Switch("--if-absent", "Store the value only if the key has no entry.");

    private readonly Option<ulong?> _ifVersion = IfVersion("Store the value only if the entry has this version.");

    public SetCommand()
        : base("set", "Store a value.")
    {
        Add(_value);
        foreach (Option option in (Option[])[_timeToLive, _timeToIdle, _tags, _contentType, _ifAbsent, _ifVersion])
        {
            Add(option);
        }
    }

    protected override async Task<ExitCode> RunAsync(
        CommandContext context, byte[] key, CancellationToken cancellationToken)
    {
        NodeRequest request = await CreateRequestAsync(context, key, cancellationToken);
        var outcome = new BatchSetOutcome { Stored = false };
        try
        {
            using NodeResponse response = await context.Client.SendAsync(request, cancellationToken);
            string version = response.Version ?? throw NodeException.FromInvalidResponse(context.Client.Address);
            outcome = new BatchSetOutcome { Stored = true, Version = version };
        }
        catch (NodeException exception) when (IsRefusal(exception))
        {
            string reason = request.IfAbsent ? "already exists" : $"does not have the version {request.IfVersion}";
            if (!context.IsJson) context.Terminal.Warn($"Not stored: the key '{SafeText.EscapeKey(key)}' {reason}.");
        }

        if (context.IsJson)
        {
            context.Terminal.WriteJson(WithKey(outcome, key), KeyJsonContext.Default.BatchSetOutcome);
        }
        else if (outcome.Stored)
        {
            context.Terminal.Out.WriteLine($"Stored version {SafeText.Escape(outcome.Version!)}.");
        }

        return outcome.Stored ? ExitCode.Success : ExitCode.ConditionFailed;
    }

    /// <summary>Reads standard input to its end. The value is held in memory, because a retry needs it.</summary>
    private static ReadOnlyMemory<byte> ReadInput(Stream input)
    {
        using var value = new MemoryStream();
        byte[] buffer = new byte[64 << 10];
        while (input.Read(buffer) is > 0 and var count)
        {
            if (value.Length + count > NodeResponse.MaxBufferedBytes)
            {
                throw new CommandException(ExitCode.Failed, "The value is larger than 64 MB, which no node accepts.");
            }

            value.Write(buffer, 0, count);
        }

        return value.GetBuffer().AsMemory(0, (int)value.Length);
    }

    /// <summary>Returns whether the value follows <c>--</c>, after which no argument has a special meaning.</summary>
    private bool IsValueAfterSeparator(ParseResult arguments)
    {
        Token value = arguments.GetResult(_value)!.Tokens[0];
        return arguments.Tokens
            .SkipWhile(token => token.Type != TokenType.DoubleDash)
            .Any(token => ReferenceEquals(token, value));
    }

    private async Task<NodeRequest> CreateRequestAsync(
        CommandContext context, byte[] key, CancellationToken cancellationToken)
    {
        ParseResult arguments = context.Arguments;
        RequireAtMostOne(arguments, _ifAbsent, _ifVersion);
        string? text = arguments.GetValue(_value);
        if (text is null && context.Terminal.IsInputTerminal)
        {
            throw new CommandException(
                ExitCode.Usage, "The value is missing.", "Give it after the key, or pipe it into the command.");
        }

        // A read of standard input cannot be cancelled, so Ctrl+C abandons it.
        bool isInput = text is null || (text is "-" && !IsValueAfterSeparator(arguments));
        ReadOnlyMemory<byte> value = isInput
            ? await Task.Run(() => ReadInput(context.Terminal.Input), cancellationToken).WaitAsync(cancellationToken)
            : Encoding.UTF8.GetBytes(text!);
        if (text is null && value.IsEmpty)
        {
            throw new CommandException(
                ExitCode.Usage,
                "The value is missing, and standard input is empty.",
                "To store an empty value, give \"\" after the key, or - to accept empty input.");
        }

        string path = ApiPath.Key(context.Group, key)
            .With("ttl", arguments.GetValue(_timeToLive))
            .With("idle", arguments.GetValue(_timeToIdle))
            .WithEach("tag", arguments.GetValue(_tags));
        return new NodeRequest(HttpMethod.Put, path)
        {
            Body = new ReplayableBody(value),
            ContentType = arguments.GetValue(_contentType) ?? (isInput ? null : TextContentType),
            IfAbsent = arguments.GetValue(_ifAbsent),
            IfVersion = arguments.GetValue(_ifVersion)?.ToString(),
        };
    }
}
