using Pinyon.AspNetCore.Configuration;
using Pinyon.Configuration;

namespace Pinyon.Server.Configuration;

/// <summary>Updates the secrets of one origin when their files change: all of them, or none.</summary>
/// <remarks>A change counts only after two consecutive reads agree, so a file that is being saved is ignored.</remarks>
internal sealed class SecretWatcher(IEnumerable<Secret> secrets, ILogger logger)
{
    private readonly Secret[] _secrets = [.. secrets.Where(secret => secret.File is not null)];
    private string? _lastRead;
    private string? _lastHandled;
    private volatile string? _error;

    /// <summary>Why the changed files cannot be used, for health reports, or null if they are in use.</summary>
    public string? Problem => _error is { } error
        ? $"A changed credential file cannot be used, so the previous credentials stay in effect: {error}."
        : null;

    /// <summary>Reads the files, and returns true if a secret has a new text. Calls must not overlap.</summary>
    /// <param name="mayUpdate">Is asked after the files have been read, and postpones the update with false.</param>
    public bool Poll(Func<bool> mayUpdate)
    {
        Parsed<string>[] contents = Array.ConvertAll(_secrets, secret => secret.ReadFile());
        string read = string.Join('\0', contents.Select(file => file.IsValid ? file.Value : file.Errors[0]));
        bool isSettled = read == _lastRead;
        _lastRead = read;
        if (!isSettled || read == _lastHandled || !mayUpdate()) return false;

        _lastHandled = read;
        Parsed<Secret>[] next = [.. _secrets.Zip(contents, (secret, content) => secret.Validate(content))];
        _error = next.SelectMany(secret => secret.Errors).FirstOrDefault();
        if (_error is { } error)
        {
            ReloadLog.ReloadFailed(logger, error);
            return false;
        }

        string[] texts = Array.ConvertAll(next, secret => secret.Value.Text);
        if (texts.SequenceEqual(_secrets.Select(secret => secret.Text))) return false;
        foreach ((Secret secret, string text) in _secrets.Zip(texts)) secret.Text = text;
        string files = string.Join(", ", _secrets.Select(secret => secret.File));
        ReloadLog.Reloaded(logger, files);
        return true;
    }
}
