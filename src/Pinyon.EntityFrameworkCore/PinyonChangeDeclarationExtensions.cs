using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon;

/// <summary>
/// Extension methods that declare which tables raw SQL or a trigger changes. Without a declaration, such a change
/// invalidates all entries that depend on the database.
/// </summary>
/// <remarks>A declaration that omits a changed table leaves that table's entries stale.</remarks>
public static class PinyonChangeDeclarationExtensions
{
    /// <summary>Declares the tables that a context's raw commands change, until the result is disposed.</summary>
    /// <param name="database">The <c>Database</c> property of the context.</param>
    /// <param name="entityTypes">The entity types of the changed tables, or none if no table changes.</param>
    /// <returns>The scope of the declaration.</returns>
    /// <exception cref="ArgumentException">A type has no table in the context's model.</exception>
    /// <example>
    /// <code>
    /// using (db.Database.ChangesOnly(typeof(Product))) await db.Database.ExecuteSqlAsync($"CALL reprice()");
    /// </code>
    /// </example>
    public static IDisposable ChangesOnly(this DatabaseFacade database, params Type[] entityTypes)
    {
        ArgumentNullException.ThrowIfNull(database);
        ArgumentNullException.ThrowIfNull(entityTypes);
        return ChangeDeclarations.Declare(database.GetService<ICurrentDbContext>().Context, entityTypes);
    }

    /// <summary>Declares the tables that a trigger changes, apart from the row for which it runs.</summary>
    /// <param name="trigger">The result of <c>HasTrigger</c>.</param>
    /// <param name="entityTypes">
    /// The entity types of the changed tables, or none. A type that has no table in the model stands for all tables.
    /// </param>
    /// <returns>The same builder, for chaining.</returns>
    public static TableTriggerBuilder ChangesOnly(this TableTriggerBuilder trigger, params Type[] entityTypes)
    {
        ArgumentNullException.ThrowIfNull(trigger);
        ArgumentNullException.ThrowIfNull(entityTypes);
        return trigger.HasAnnotation(
            ChangeDeclarations.AnnotationName, ChangeDeclarations.FormatAnnotation(entityTypes));
    }
}
