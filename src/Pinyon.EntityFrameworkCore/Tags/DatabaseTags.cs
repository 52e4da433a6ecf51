using Pinyon.AspNetCore.Serialization;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Names the tags that connect the queries of one database with its changes.</summary>
/// <param name="database">The name of the database.</param>
internal readonly struct DatabaseTags(string database)
{
    // A query and a change share a tag if the change can affect the query. As with the intention locks of databases
    // (Gray et al., 1975), a table and a database each have one tag for the whole and one for any of their parts.
    //
    //   tag                            is given to                          is removed by
    //   db:shop                        every query                          a change to unknown tables
    //   db:shop/any-table              a query of unknown tables            a change to a known table
    //   db:shop/products               a query of known rows or values      a change to unknown rows of the table
    //   db:shop/products/any-row       other queries of the table           every change to the table
    //   db:shop/products/row:42        a query of that key, or that row     a change to that row
    //   db:shop/products/category=3    a query of that value                a change that leaves a row with that value
    //   db:shop/products/any-value     a query of a value outside the key   a change whose new values are unknown
    //
    // Unlike in django-cacheops, no tag needs a row's old values, which neither a writer nor, by default, PostgreSQL's
    // log knows. A row that leaves a list is noticed through its row tag instead. Only the parts of a key are also
    // known for a deleted row, so their tags suffice without row tags.
    //
    // Names are in lower case, and have no host or schema, because two programs can spell those differently. Tables
    // that share a tag only invalidate more entries than necessary.

    /// <summary>The most rows of one table that a commit identifies. More become their table.</summary>
    public const int MaxRows = 100;

    /// <summary>The most new values in one table that a commit identifies. More count as unknown values.</summary>
    public const int MaxValues = 200;

    /// <summary>The most tags that queries give to an entry for rows and values. More become their table.</summary>
    public const int MaxEntryTags = 300;

    public string WholeDatabase => Normalize($"db:{database}");

    public string AnyTable => Normalize($"db:{database}/any-table");

    public string WholeTable(string table) => Normalize($"db:{database}/{table}");

    public string AnyRow(string table) => Normalize($"db:{database}/{table}/any-row");

    public string AnyValue(string table) => Normalize($"db:{database}/{table}/any-value");

    /// <summary>Returns the tag of the row with a key from <see cref="RowKey.TryFormat"/>.</summary>
    public string Row(string table, string key) => Normalize($"db:{database}/{table}/row:{key}");

    /// <summary>Returns the tag of the rows that have a value from <see cref="TagValue.TryFormat"/>.</summary>
    public string Value(string table, string column, string value) =>
        Normalize($"db:{database}/{table}/{column}={value}");

    /// <summary>Returns a test for the results of <see cref="Row"/> and <see cref="Value"/> for one table.</summary>
    public Predicate<string> IsRowOrValueOf(string table)
    {
        string prefix = $"{WholeTable(table)}/";
        return tag => tag.StartsWith(prefix, StringComparison.Ordinal)
            && tag.AsSpan(prefix.Length) is var rest && !rest.Contains('/') && rest.ContainsAny(':', '=');
    }

    private static string Normalize(string tag) => KeyNormalizer.ToTag(tag.ToLowerInvariant());
}
