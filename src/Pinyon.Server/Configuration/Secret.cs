using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Configuration;

/// <summary>
/// A text with which an origin is reached, such as a token, a connection string or the certificate of a CA. It comes
/// from a file, an environment variable or the configuration. No error message quotes it.
/// </summary>
/// <remarks>A <see cref="SecretWatcher"/> watches the file, and sets <see cref="Text"/>.</remarks>
internal sealed class Secret
{
    /// <summary>Returns the end of a sentence that says why a text cannot be used, or null.</summary>
    private readonly Func<string, string?> _findError;

    private Secret(string text, string? file, Func<string, string?> findError)
    {
        Text = text;
        File = file;
        _findError = findError;
    }

    /// <summary>The latest usable text, without surrounding white space.</summary>
    public string Text { get; set; }

    /// <summary>The full path of the file, or null if the text cannot change.</summary>
    public string? File { get; }

    public static Parsed<Secret> FromText(string text, Func<string, string?> findError) =>
        Create(Parsed<string>.Valid(text), file: null, subject: "", findError);

    public static Parsed<Secret> FromFile(string name, ConfigurationInput input, Func<string, string?> findError)
    {
        string path = Path.Combine(input.Directory, name);
        input.OnPathNamed?.Invoke(path);
        input.NamedFiles.Add(path);
        Parsed<string> text = Decode(SmallFile.Read(path));
        return Create(text, path, $"names '{SecretRedactor.Redact(name)}', which ", findError);
    }

    public static Parsed<Secret> FromVariable(string name, ConfigurationInput input, Func<string, string?> findError)
    {
        // Windows ignores the case of a variable's name.
        StringComparer names = OperatingSystem.IsWindows() ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        Parsed<string> text = input.Environment.FirstOrDefault(each => names.Equals(each.Key, name)).Value is { } value
            ? Parsed<string>.Valid(value)
            : Parsed<string>.Invalid("is not in the environment");
        return Create(text, file: null, $"names '{SecretRedactor.Redact(name)}', which ", findError);
    }

    /// <summary>Returns the current content of <see cref="File"/>.</summary>
    public Parsed<string> ReadFile() => Decode(SmallFile.Read(File!));

    /// <summary>Returns the secret for a result of <see cref="ReadFile"/>, or an error that names the file.</summary>
    public Parsed<Secret> Validate(Parsed<string> content) => Create(content, File, $"{File} ", _findError);

    // The comments around PEM data may have any encoding.
    private static Parsed<string> Decode(Parsed<byte[]> content) =>
        content.IsValid && content.Value.AsSpan().IndexOf("-----BEGIN "u8) >= 0
            ? Parsed<string>.Valid(TextDecoder.Decode(content.Value))
            : SmallFile.Decode(content);

    private static Parsed<Secret> Create(
        Parsed<string> content, string? file, string subject, Func<string, string?> findError)
    {
        if (!content.IsValid) return Parsed<Secret>.Invalid(subject + content.Errors[0]);

        string text = content.Value.Trim();
        return (text.Length == 0 ? "is empty" : findError(text)) is { } error
            ? Parsed<Secret>.Invalid(subject + error)
            : Parsed<Secret>.Valid(new Secret(text, file, findError));
    }
}
