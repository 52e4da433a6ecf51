using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;

namespace Pinyon.Server.Configuration;

/// <summary>Has rules of the library speak of flags, and of where their values are from.</summary>
/// <param name="settings">Has read them.</param>
/// <param name="members">The setting that lists the members.</param>
internal sealed class FlagWords(SettingReader settings, Setting members) : ValueWords
{
    private const string Certificate = $"{nameof(PinyonOptions.PeerCertificate)}.";

    private readonly Dictionary<string, Setting> _flags = new(StringComparer.Ordinal)
    {
        [nameof(PinyonOptions.Name)] = Settings.Name,
        [nameof(PinyonOptions.Members)] = members,
        [nameof(PinyonOptions.Seeds)] = MemberSettings.Join,
        [nameof(PinyonOptions.AdvertisedEndpoint)] = MemberSettings.Advertise,
        [nameof(PinyonOptions.PeerEndpoint)] = Settings.PeerListen,
        [nameof(PinyonOptions.PeerSecretFile)] = MemberSettings.PeerSecretFile,
        [nameof(PinyonOptions.PeerCertificate)] = MemberSettings.PeerCert,
        [Certificate + nameof(PeerCertificateFiles.Certificate)] = MemberSettings.PeerCert,
        [Certificate + nameof(PeerCertificateFiles.Key)] = MemberSettings.PeerKey,
        [Certificate + nameof(PeerCertificateFiles.CaCertificate)] = MemberSettings.PeerCa,
        [nameof(PinyonOptions.InsecurePeers)] = MemberSettings.InsecurePeers,
        [nameof(PinyonOptions.MemoryBytes)] = Settings.Memory,
        [nameof(PinyonOptions.RequestTimeout)] = Settings.RequestTimeout,
        [nameof(PinyonOptions.MaxInFlightBytes)] = Settings.MaxInFlight,
        [nameof(PinyonOptions.Groups)] = Settings.GroupList,
    };

    public override string FormatNodeOption(string option) =>
        _flags.TryGetValue(option, out Setting? setting) ? settings.SubjectOf(setting) : option;
}
