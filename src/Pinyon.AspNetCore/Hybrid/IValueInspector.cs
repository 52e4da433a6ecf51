namespace Pinyon.AspNetCore.Hybrid;

/// <summary>Finds dependencies in the content of a value, such as the entities of a database.</summary>
internal interface IValueInspector
{
    /// <summary>Returns the dependency on the data in a value that the recorded reads do not cover.</summary>
    /// <param name="value">The value that is about to be stored.</param>
    /// <param name="reads">What the value's factory has read. It is empty for a value without a factory.</param>
    Dependency Inspect<T>(T value, EntryDependencies reads);
}
