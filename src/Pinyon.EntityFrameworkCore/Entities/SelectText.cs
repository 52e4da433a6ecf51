using System.Text.RegularExpressions;

namespace Pinyon.EntityFrameworkCore.Entities;

/// <summary>Recognizes a plain <c>SELECT</c> of a table's rows in SQL of which only the text is known.</summary>
/// <remarks>Everything in parentheses is ignored, so aggregates and subqueries return no rows.</remarks>
internal static partial class SelectText
{
    private const RegexOptions Options = RegexOptions.ExplicitCapture | RegexOptions.CultureInvariant;

    [GeneratedRegex(
        """--.*|/\*[\s\S]*?(\*/|\z)|'[^']*'|["`\[](?<token>[^"`\[\]]*)["`\]]|(?<token>[\w@$]+|\S)""",
        Options,
        Timeout.Infinite)]
    private static partial Regex Tokens { get; }

    /// <summary>Returns whether a statement selects all columns of a table, or those of its key.</summary>
    public static bool Returns(string sql, string table, string[] keyColumns)
    {
        table = table.ToUpperInvariant();
        foreach (List<string> statement in Split(sql))
        {
            int select = statement.IndexOf("SELECT");
            int from = statement.IndexOf("FROM", select + 1);
            if (select < 0 || from < 0 || statement[0] is not ("SELECT" or "WITH")) continue;

            HashSet<string> qualifiers = FindNames(statement[from..], table);
            if (qualifiers.Count == 0) continue;

            List<string> list = statement[select..(from + 1)];
            if (Selects("*") || (keyColumns.Length > 0 && keyColumns.All(Selects))) return true;

            bool Selects(string column) => Enumerable.Range(1, list.Count - 2).Any(i =>
                list[i].Equals(column, StringComparison.OrdinalIgnoreCase)
                && list[i + 1] is "," or "FROM" or "AS"
                && (list[i - 1] is "." ? qualifiers.Contains(list[i - 2]) : list[i - 1] is not "AS"));
        }

        return false;
    }

    // Returns the name of a table, and the word after it, which may be its alias. Returns none if it is no source.
    private static HashSet<string> FindNames(List<string> clauses, string table)
    {
        HashSet<string> names = new(StringComparer.Ordinal);
        for (int i = 1; i < clauses.Count; i++)
        {
            if (clauses[i] != table || clauses[i - 1] is not ("FROM" or "JOIN" or "," or ".")) continue;

            names.Add(table);
            names.UnionWith(clauses.Skip(i + 1).SkipWhile(token => token is "AS").Take(1));
        }

        return names;
    }

    // Returns the tokens of each statement in upper case, without comments, strings, quotes and parenthesized parts.
    private static List<List<string>> Split(string sql)
    {
        List<List<string>> statements = [[]];
        int depth = 0;
        foreach (Match match in Tokens.Matches(sql))
        {
            string token = match.Groups["token"].Value;
            if (match.Value is "(") depth++;
            else if (match.Value is ")") depth--;
            else if (match.Value is ";") statements.Add([]);
            else if (depth == 0 && token.Length > 0) statements[^1].Add(token.ToUpperInvariant());
        }

        return statements;
    }
}
