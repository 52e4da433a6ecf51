using System.Globalization;
using System.Text;

namespace Pinyon.Resp.Commands;

/// <summary>Builds the text of INFO and CLUSTER INFO, which has one <c>name:value</c> line for each field.</summary>
internal sealed class InfoText
{
    private const string LineEnd = "\r\n";
    private const string SizeUnits = "KMGTPE";

    private readonly StringBuilder _text = new();

    public void BeginSection(string title)
    {
        if (_text.Length > 0) _text.Append(LineEnd);
        _text.Append("# ").Append(title).Append(LineEnd);
    }

    public void Add(string name, string value) => _text.Append(name).Append(':').Append(value).Append(LineEnd);

    public void Add(string name, long value) => Add(name, value.ToString(CultureInfo.InvariantCulture));

    /// <summary>Adds a number of bytes, and a second field that shows it like <c>1.50M</c>.</summary>
    public void AddSize(string name, long bytes)
    {
        Add(name, bytes);
        int exponent = bytes < 1024 ? 0 : (int)long.Log2(bytes) / 10;
        double scaled = bytes / Math.Pow(1024, exponent);
        Add($"{name}_human", exponent == 0 ? $"{bytes}B" : $"{scaled:F2}{SizeUnits[exponent - 1]}");
    }

    public override string ToString() => _text.ToString();
}
