using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Table;

namespace Pinyon.Server.Tests.Configuration;

public sealed class HelpTextTests
{
    private static readonly string[] Lines = HelpText.Help().Split('\n');

    /// <summary>The text as if it had one line.</summary>
    private static readonly string Words =
        string.Join(' ', HelpText.Help().Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries));

    [Fact]
    public void Help_EverySetting_IsToldWithMeaningDefaultAndVariable()
    {
        foreach (Setting setting in Settings.All)
        {
            Words.ShouldContain(
                $" {setting.Flag} {setting.Shape} {setting.Meaning} "
                    + $"{setting.EnvironmentName}; default: {setting.DefaultInWords} ");
        }
    }

    [Fact]
    public void Help_EveryWordOfAGroup_IsExplained() =>
        GroupWords.All.ShouldAllBe(word => Words.Contains($" ;{word.Name}= {word.Meaning.Replace("`", "")} "));

    [Fact]
    public void Help_Meanings_StandInOneColumn()
    {
        int[] columns = [.. Settings.All.Select(setting =>
            Lines.Single(line => line.StartsWith($"  {setting.Flag} ", StringComparison.Ordinal))
                .IndexOf($" {setting.Meaning.Split(' ')[0]} ", StringComparison.Ordinal))];

        columns.Distinct().ShouldHaveSingleItem();
    }

    [Fact]
    public void Help_NoLine_IsWiderThanATerminal() => Lines.Where(static line => line.Length > 80).ShouldBeEmpty();

    [Theory]
    [InlineData("--memory 1GB")]
    [InlineData("--name n1 --http 9527 --peer-listen 7946")]
    [InlineData("--name n2 --http 9528 --peer-listen 7947 --join 127.0.0.1:7946")]
    public void Help_Examples_AreThereAndStart(string example)
    {
        using var scene = new Scene();
        string told = HelpText.Help().Replace(" \\\n     ", "", StringComparison.Ordinal);

        told.ShouldContain($"pinyon-server {example}\n");
        scene.FaultsOf(example.Split(' ')).ShouldBeEmpty();
    }
}
