using Pinyon.Server.Configuration.Values;
using Pinyon.Text;

namespace Pinyon.Server.Configuration.Groups;

/// <summary>Has rules of the library speak of the words in <c>--groups</c>, and write values as flags take them.
/// </summary>
internal class ValueWords : OptionWords
{
    public override string Group(string option) => GroupWords.WordOf(option);

    public override string Size(long bytes) => Quantity.FormatSize(bytes);

    public override string LeastSize(long bytes) => Quantity.FormatLeastSize(bytes);

    public override string Time(TimeSpan time) => Quantity.FormatDuration(time);
}
