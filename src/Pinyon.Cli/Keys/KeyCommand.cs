using System.CommandLine;
using System.Text;
using Pinyon.Cli.Client;
using Pinyon.Primitives;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Keys;

/// <summary>A command whose first argument is a key.</summary>
internal abstract class KeyCommand : CliCommand
{
    private readonly Argument<string> _key = new("key") { Description = "The key." };

    private readonly Option<bool> _isBase64 = Switch("--key-base64", "The key is in base64, because it is not text.");

    protected KeyCommand(string name, string description)
        : base(name, description)
    {
        Add(_key);
        Add(_isBase64);
    }

    public sealed override Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        string text = context.Arguments.GetRequiredValue(_key);
        bool isBase64 = context.Arguments.GetValue(_isBase64);
        byte[] key = isBase64 ? DecodeBase64(text) : Encoding.UTF8.GetBytes(text);

        // As in the REST API, only base64 can name the empty key, because an empty text is usually an unset variable.
        return key.Length <= ushort.MaxValue && (key.Length > 0 || isBase64)
            ? RunAsync(context, key, cancellationToken)
            : throw new CommandException(
                ExitCode.Usage, "A key must have 1 to 65,535 bytes. The empty key needs --key-base64.");
    }

    /// <summary>Creates the option <c>--if-version</c>.</summary>
    protected static Option<ulong?> IfVersion(string description) => new("--if-version")
    {
        Description = description,
        HelpName = "version",
        CustomParser = result =>
        {
            string text = result.Tokens[0].Value;
            if (ulong.TryParse(text.Trim('"'), out ulong version) && version > 0) return version;

            result.AddError($"--if-version is '{text}', but must be a version as 'pinyon get --json' prints it.");
            return null;
        },
    };

    /// <summary>Returns a copy of a JSON result that has the key.</summary>
    protected static T WithKey<T>(T result, byte[] key)
        where T : KeyedItem
    {
        (string? text, byte[]? bytes) = KeyedItem.Encode(key);
        return (T)((KeyedItem)result with { Key = text, KeyBase64 = bytes });
    }

    /// <summary>Returns the error for a key that has no entry.</summary>
    protected static CommandException NotFound(CommandContext context, byte[] key) =>
        new(ExitCode.NotFound, $"The group '{context.Group}' has no key '{SafeText.EscapeKey(key)}'.");

    /// <summary>Returns whether a request failed only because of the state of the key's entry.</summary>
    protected static bool IsRefusal(NodeException exception) =>
        exception.ExitCode is ExitCode.NotFound or ExitCode.ConditionFailed;

    protected abstract Task<ExitCode> RunAsync(CommandContext context, byte[] key, CancellationToken cancellationToken);

    private static byte[] DecodeBase64(string text)
    {
        byte[] bytes = new byte[text.Length];
        return Convert.TryFromBase64String(text, bytes, out int length)
            ? bytes[..length]
            : throw new CommandException(ExitCode.Usage, $"'{text}' is not base64, which --key-base64 requires.");
    }
}
