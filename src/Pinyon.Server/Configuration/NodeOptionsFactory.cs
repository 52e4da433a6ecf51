using Microsoft.Extensions.Options;

namespace Pinyon.Server.Configuration;

/// <summary>Supplies the node options that were read at startup to the host, instead of default options.</summary>
internal sealed class NodeOptionsFactory(
    ServerOptions server,
    IEnumerable<IConfigureOptions<PinyonOptions>> setups,
    IEnumerable<IPostConfigureOptions<PinyonOptions>> postConfigures,
    IEnumerable<IValidateOptions<PinyonOptions>> validations)
    : OptionsFactory<PinyonOptions>(setups, postConfigures, validations)
{
    protected override PinyonOptions CreateInstance(string name) => server.Node;
}
