using Pinyon.Server.Configuration.Values;
using Pinyon.Text;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>Has rules of the library speak of the words in <c>--groups</c>, and write values as flags take them.
/// </summary>
internal class ValueWords : OptionFormatter
{
    public override string FormatGroupOption(string option) => GroupWords.WordOf(option);

    public override string FormatSize(long bytes) => Quantity.FormatSize(bytes);

    public override string FormatMinSize(long bytes) => Quantity.FormatLeastSize(bytes);

    public override string FormatDuration(TimeSpan time) => Quantity.FormatDuration(time);
}
