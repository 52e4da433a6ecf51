using Pinyon.AspNetCore.Serialization;

namespace Pinyon.EntityFrameworkCore.Tags;

/// <summary>Names the tags that connect the queries of one database with its changes.</summary>
/// <param name="database">The name of the database.</param>
internal readonly struct DatabaseTags(string database)
{
    // A query and a change share a tag if the change can affect the query. As with the intention locks of databases
    // (Gray et al., 1975), a table and a database each have one tag for the whole and one for any of their parts.
    //
    //   tag                        is given to                   is removed by
    //   db:shop                    every query                   a change to unknown tables
    //   db:shop/any-table          a query of unknown tables     a change to a known table
    //   db:shop/products           a lookup by primary key       a change to unknown rows of the table
    //   db:shop/products/any-row   other queries of the table    every change to the table
    //   db:shop/products/row:42    a lookup of that key          a change to that row
    //
    // Names are in lower case, and have no host or schema, because two programs can spell those differently. Tables
    // that share a tag only invalidate more entries than necessary.

    /// <summary>The most rows that a factory, or a commit in one table, identifies. More become their table.</summary>
    public const int MaxRows = 100;

    public string WholeDatabase => Normalize($"db:{database}");

    public string AnyTable => Normalize($"db:{database}/any-table");

    public string WholeTable(string table) => Normalize($"db:{database}/{table}");

    public string AnyRow(string table) => Normalize($"db:{database}/{table}/any-row");

    /// <summary>Returns the tag of the row with a key from <see cref="RowKey.TryFormat"/>.</summary>
    public string Row(string table, string key) => Normalize($"db:{database}/{table}/row:{key}");

    private static string Normalize(string tag) => KeyNormalizer.ToTag(tag.ToLowerInvariant());
}
