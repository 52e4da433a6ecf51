using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Metadata.Conventions;
using Microsoft.EntityFrameworkCore.Metadata.Conventions.Infrastructure;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>
/// Marks the foreign keys that are excluded from migrations, so that the database may have rows without their
/// principal. EF Core removes its own annotation for them from the model that queries use.
/// </summary>
/// <remarks>The mark is a runtime annotation, which stays out of the application's migrations.</remarks>
internal sealed class UnenforcedForeignKeys : IConventionSetPlugin, IModelFinalizedConvention
{
    private const string Annotation = "Pinyon:IsUnenforced";

    public static bool Contains(IForeignKeyConstraint constraint) =>
        constraint.MappedForeignKeys.Any(key => key.FindRuntimeAnnotation(Annotation) is not null);

    public ConventionSet ModifyConventions(ConventionSet conventionSet)
    {
        // A later convention creates the model for queries.
        conventionSet.ModelFinalizedConventions.Insert(0, this);
        return conventionSet;
    }

    public IModel ProcessModelFinalized(IModel model)
    {
        foreach (IForeignKey key in model.GetEntityTypes().SelectMany(type => type.GetDeclaredForeignKeys()))
        {
            if (key.IsExcludedFromMigrations()) key.SetRuntimeAnnotation(Annotation, true);
        }

        return model;
    }
}
