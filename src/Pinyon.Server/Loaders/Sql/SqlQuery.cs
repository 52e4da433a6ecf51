using System.Text;
using System.Text.RegularExpressions;
using System.Text.Unicode;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>The query of a database origin, whose parameters are the parts of a <see cref="KeyTemplate"/>.</summary>
internal sealed partial class SqlQuery
{
    private readonly KeyTemplate _keys;

    /// <summary>The name of the parameter at each place that uses one.</summary>
    private readonly string[] _uses;

    private SqlQuery(string text, KeyTemplate keys, string[] uses)
    {
        _keys = keys;
        _uses = uses;
        Subquery = $"({text}\n)";
    }

    /// <summary>
    /// The query enclosed in parentheses. A newline precedes the closing parenthesis in case the query ends with a
    /// comment.
    /// </summary>
    public string Subquery { get; }

    /// <summary>Whether the query has only one parameter, and uses it only once.</summary>
    public bool HasSingleUse => _uses.Length == 1;

    /// <summary>Differs between queries that may return different rows for a key.</summary>
    public string Identity => $"{_keys.Identity} {Subquery}";

    /// <summary>Checks that the parameters of a query are parts of the key, and removes a trailing semicolon.</summary>
    public static Parsed<SqlQuery> Parse(string text, KeyTemplate keys)
    {
        string[] names = [.. Tokens().Matches(text).Select(token => token.Groups["name"].Value).Where(IsName)];
        string[] uses = [.. names.Where(keys.Names.Contains)];
        if (keys != KeyTemplate.WholeKey && names.Except(keys.Names).FirstOrDefault() is { } unknown)
        {
            return Parsed<SqlQuery>.Invalid($"has @{unknown}, but the key template has no part of that name");
        }

        return uses.Length > 0
            ? Parsed<SqlQuery>.Valid(new SqlQuery(text.TrimEnd().TrimEnd(';'), keys, uses))
            : Parsed<SqlQuery>.Invalid(
                $"needs @{keys.Names[0]} without quotes, as in SELECT v FROM t WHERE k = @{keys.Names[0]}");

        static bool IsName(string name) => name.Length > 0;
    }

    /// <summary>Returns the parameters for a key, or null if the key does not match or is not text.</summary>
    public SqlArgument[]? Bind(CacheKey key)
    {
        if (!Utf8.IsValid(key.Bytes.Span) || key.Bytes.Span.Contains((byte)0)) return null;
        if (_keys.Match(key) is not { } parts) return null;
        return
        [
            .. _keys.Names
                .Zip(parts, (name, part) => new SqlArgument(name, Encoding.UTF8.GetString(part.Span)))
                .Where(argument => _uses.Contains(argument.Name)),
        ];
    }

    /// <summary>
    /// Matches a parameter such as <c>@key</c>. Also matches whole string literals, comments and MySQL's system
    /// variables, so that nothing inside them counts as a parameter.
    /// </summary>
    [GeneratedRegex(
        """'[^']*'|"[^"]*"|--[^\n]*|/\*.*?\*/|(?<!\w)@@\w+|@(?<name>[A-Za-z]\w*)""", RegexOptions.Singleline, 1000)]
    private static partial Regex Tokens();
}

/// <summary>The value of one parameter of a query.</summary>
/// <param name="Name">The name of the parameter, without <c>@</c>.</param>
/// <param name="Value">The part of the key.</param>
internal readonly record struct SqlArgument(string Name, string Value);
