namespace Pinyon.AspNetCore.Configuration;

/// <summary>
/// An options class from another package, such as Pinyon.Etcd, that reads its values from its own configuration
/// section.
/// </summary>
internal interface IBindableOptions
{
    /// <summary>Sets the options from a section. Invalid values and unknown keys are reported to the reader.</summary>
    void Bind(SettingReader reader);
}
