namespace Pinyon.AspNetCore.Configuration;

/// <summary>Options of another package, such as Pinyon.Etcd, that bind their own configuration section.</summary>
internal interface IBindableOptions
{
    /// <summary>Sets the options from a section. Invalid values and unknown keys are reported to the reader.</summary>
    void Bind(SettingReader reader);
}
