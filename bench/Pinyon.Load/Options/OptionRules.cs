using Pinyon.Load.Figures;
using Pinyon.Load.Values;

namespace Pinyon.Load.Options;

/// <summary>Validates combinations of options. <see cref="ValueReaders"/> validates each option by itself.</summary>
internal static class OptionRules
{
    private const int MaxRequestBytes = 64 << 20;

    /// <summary>Returns one message for each validation error.</summary>
    public static IReadOnlyList<string> Validate(LoadOptions options) =>
    [
        .. ValidateTargets(options),
        .. ValidateSizes(options),
        .. options.ProcessIds
            .Where(id => ProcessCpu.Read(id) is null)
            .Select(id => $"--pid {id}: there is no such process under /proc."),
        .. ValidateJsonFile(options.JsonFile),
    ];

    private static string[] ValidateTargets(LoadOptions options)
    {
        int targetKinds =
            new[] { options.Http.Count, options.Peers.Count, options.Members.Count }.Count(count => count > 0);
        return targetKinds switch
        {
            0 => ["Nothing to measure: give --http URL, --peer HOST:PORT, or --member NAME=HOST:PORT."],
            > 1 => ["--http, --peer and --member exclude each other: give one of them."],
            _ when options.Http.Count > 0 && options.Batch > 1 && options.Reads > 0 =>
                ["Over HTTP a request reads one key: --batch above 1 goes with --reads 0, or with --peer."],
            _ when options.Loads && options.Peers.Count == 0 => ["--loads goes with --peer."],
            _ when options.SecretFile is not null && options.Members.Count == 0 =>
                ["--secret-file goes with --member."],
            _ => [],
        };
    }

    private static IEnumerable<string> ValidateSizes(LoadOptions options)
    {
        if (options.Verify && options.ValueSize < ValueText.MinVerifiableSize)
        {
            yield return
                $"--verify needs values that can be told apart: --value-size {ValueText.MinVerifiableSize} or more.";
        }

        if ((long)options.Batch * options.ValueSize > MaxRequestBytes)
        {
            yield return "--batch times --value-size is more than the 64 MB that a request may have.";
        }
    }

    private static IEnumerable<string> ValidateJsonFile(string? file)
    {
        if (file is not (null or "-") && !Directory.Exists(Path.GetDirectoryName(Path.GetFullPath(file))))
        {
            yield return $"--json {file}: there is no such folder.";
        }
    }
}
