using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Pinyon.EntityFrameworkCore.Tests;

internal static class TestOptionsExtensions
{
    /// <summary>Lifts EF Core's limit of 20 configurations in a process, which the tests exceed together.</summary>
    public static DbContextOptionsBuilder AllowManyConfigurations(this DbContextOptionsBuilder options) =>
        options.ConfigureWarnings(warnings => warnings.Ignore(CoreEventId.ManyServiceProvidersCreatedWarning));
}
