namespace Pinyon.Server.Files;

/// <summary>A download cannot continue with the version of its file, so that a retry would be useless.</summary>
internal sealed class FileChangedException(string reason = FileChangedException.Text) : IOException($"{reason}.")
{
    public const string Text = "The file has changed at the origin during its download";
}
