using System.Net;
using System.Text;
using Pinyon.Server.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>A fake machine named host7, with 4 GB of memory, all ports free and a working directory.</summary>
internal sealed class TestMachine : IDisposable
{
    private string? _directory;

    public Dictionary<string, string> Environment { get; } = new(StringComparer.Ordinal);

    public Func<BindAddress, string?> Probe { get; set; } = _ => null;

    public string HostName { get; init; } = "host7";

    public string[] Addresses { get; init; } = [];

    public int MaxDescriptors { get; init; } = 1 << 20;

    public long MemoryLimit { get; init; } = 8L << 30;

    public string Directory => _directory ?? Path.Combine(AppContext.BaseDirectory, "no-such-directory");

    /// <summary>Puts a file into the working directory.</summary>
    public TestMachine WithFile(string name, string content) => WithFile(name, Encoding.UTF8.GetBytes(content));

    /// <summary>Puts a file into the working directory.</summary>
    public TestMachine WithFile(string name, byte[] content)
    {
        _directory ??= System.IO.Directory.CreateTempSubdirectory("pinyon-configuration-").FullName;
        File.WriteAllBytes(Path.Combine(_directory, name), content);
        return this;
    }

    public TestMachine WithVariable(string name, string value)
    {
        Environment[name] = value;
        return this;
    }

    public ConfigurationResult Read(params string[] arguments) => ServerOptionsReader.Read(new ConfigurationInput
    {
        Arguments = arguments,
        Environment = Environment,
        Directory = Directory,
        HostName = HostName,
        AvailableMemory = Math.Min(4L << 30, MemoryLimit),
        TotalMemory = 8L << 30,
        MemoryLimitBytes = MemoryLimit,
        MaxDescriptors = MaxDescriptors,
        Probe = address => Probe(address),
        OwnAddresses = () => Addresses.Select(IPAddress.Parse),
    });

    public ServerOptions OptionsOf(params string[] arguments)
    {
        ConfigurationResult result = Read(arguments);
        result.Errors.ShouldBeEmpty();
        return result.Options.ShouldNotBeNull();
    }

    public string[] ErrorsOf(params string[] arguments)
    {
        ConfigurationResult result = Read(arguments);
        (result.Options is null).ShouldBe(result.Errors.Length > 0, "either options or faults");
        return [.. result.Errors];
    }

    public void Dispose()
    {
        if (_directory is not null)
        {
            System.IO.Directory.Delete(_directory, recursive: true);
        }
    }
}
