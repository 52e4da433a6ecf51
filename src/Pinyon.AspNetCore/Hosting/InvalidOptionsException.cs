using Microsoft.Extensions.Options;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// An options validation exception that names Pinyon, has one line per error, and is printed without a stack trace.
/// </summary>
/// <param name="name">The name of the options.</param>
/// <param name="errors">One sentence per error.</param>
/// <param name="isDevelopment">Whether the application runs in the Development environment.</param>
internal sealed class InvalidOptionsException(string name, List<string> errors, bool isDevelopment)
    : OptionsValidationException(name, typeof(PinyonOptions), errors)
{
    private const string DevelopmentAdvice = "if the membership and security settings are meant for production, move "
        + "them to appsettings.Production.json, because instances in Development form a cluster without them.";

    /// <summary>The options that errors name when production settings do not fit a developer's machine.</summary>
    private static readonly string[] ProductionOptions =
    [
        nameof(PinyonOptions.PeerSecret), // Also matches PeerSecretFile.
        nameof(PinyonOptions.PeerCertificate),
        nameof(PinyonOptions.AdvertisedEndpoint),
        nameof(PinyonOptions.Members),
        nameof(PinyonOptions.Etcd),
    ];

    public override string Message
    {
        get
        {
            string separator = Failures.Count() == 1 ? " " : Environment.NewLine;
            string message = string.Join(separator, Failures.Prepend(StartupException.Prefix));
            bool needsAdvice = isDevelopment
                && Array.Exists(ProductionOptions, option => message.Contains(option, StringComparison.Ordinal));
            return needsAdvice ? $"{message.TrimEnd('.')}; {DevelopmentAdvice}" : message;
        }
    }

    public override string ToString() => Message;
}
