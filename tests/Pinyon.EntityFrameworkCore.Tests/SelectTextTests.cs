using Pinyon.EntityFrameworkCore.Entities;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the recognition of a table's rows in SQL text.</summary>
public sealed class SelectTextTests
{
    [Theory]
    [InlineData("SELECT TOP (5) [b].[Id] AS [Key] FROM [dbo].[Brands] AS [b]", true)]
    [InlineData("SELECT 1; SELECT `Brands`.* FROM `Offers`, `Brands`", true)]
    [InlineData("SELECT Rank AS Id FROM Brands", false)]
    [InlineData("SELECT Rank * 2 FROM Brands", false)]
    [InlineData("INSERT INTO Copies SELECT * FROM Brands", false)]
    [InlineData("SELECT '* FROM Brands ' /* * FROM Brands */", false)]
    public void Only_a_select_of_the_key_returns_rows(string sql, bool isReturned) =>
        SelectText.Returns(sql, "Brands", ["Id"]).ShouldBe(isReturned);

    [Fact]
    public void Random_text_without_the_key_returns_no_rows()
    {
        string[] tokens = [.. "SELECT FROM WITH JOIN AS Brands Slug , . ( ) ; ' \" [ ] -- \n".Split(' ')];
        var random = new Random(103);
        for (int i = 0; i < 20_000; i++)
        {
            string sql = $"SELECT {string.Join(' ', random.GetItems(tokens, random.Next(10)))}";
            SelectText.Returns(sql, "Brands", ["Id"]).ShouldBeFalse(sql);
        }
    }
}
