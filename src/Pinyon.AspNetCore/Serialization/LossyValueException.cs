namespace Pinyon.AspNetCore.Serialization;

/// <summary>The exception that is thrown when a serializer can write a value, but not restore it.</summary>
internal sealed class LossyValueException(string message) : NotSupportedException(message);
