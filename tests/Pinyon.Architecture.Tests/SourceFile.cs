using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace Pinyon.Architecture.Tests;

/// <summary>A file of the repository: its path relative to the root, with forward slashes, and its text.</summary>
internal sealed class SourceFile
{
    private static readonly CSharpParseOptions Options = new(LanguageVersion.CSharp15);

    private readonly Lazy<string> _text;
    private readonly Lazy<SyntaxTree> _syntax;

    public SourceFile(string path, Lazy<string> text)
    {
        Path = path;
        _text = text;
        _syntax = new Lazy<SyntaxTree>(() => CSharpSyntaxTree.ParseText(Text, Options, path));
    }

    /// <summary>Creates an in-memory file, for tests that need an example of a violation.</summary>
    public SourceFile(string path, string text)
        : this(path, new Lazy<string>(text))
    {
    }

    public string Path { get; }

    public string Text => _text.Value;

    public SyntaxTree Syntax => _syntax.Value;

    public string Name => System.IO.Path.GetFileName(Path);

    public string Folder => System.IO.Path.GetDirectoryName(Path)!.Replace('\\', '/');

    public string[] Lines => Text.TrimEnd('\n').Split('\n');

    public bool IsUnder(string folder) => Path.StartsWith(folder + "/", StringComparison.Ordinal);

    public bool HasExtension(params ReadOnlySpan<string> extensions) =>
        extensions.Contains(System.IO.Path.GetExtension(Path));

    /// <summary>Returns the location of a syntax node or token as <c>path:line</c>.</summary>
    public static string GetLocation(SyntaxNodeOrToken syntax)
    {
        FileLinePositionSpan span = syntax.GetLocation()!.GetLineSpan();
        return $"{span.Path}:{span.StartLinePosition.Line + 1}";
    }
}
