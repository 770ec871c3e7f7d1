namespace OrleansPbft.Storage;

/// <summary>What a cluster's state does not tell, and a local cluster needs to go on from that state.</summary>
/// <param name="Service">The names of the application's services, with commas.</param>
/// <param name="Options">The <see cref="AgreedParameters"/> by name.</param>
internal sealed record LocalSetup(string Service, string RoleAuthority, Dictionary<string, int> Options)
{
    public static LocalSetup Of(string service, RoleAuthorityList authority, ProtocolOptions options) =>
        new(
            string.Join(',', service.Split(',').Where(static name => name != ILedger.ServiceName)),
            authority.ToString(),
            AgreedParameters.Names.Zip(AgreedParameters.ValuesOf(options)).ToDictionary()
        );

    /// <summary>Lists the values as a silo's command line has them, without the version, which may rise.</summary>
    public IEnumerable<string> ListSettings() =>
        Options
            .Where(static option => option.Key != nameof(ProtocolOptions.FormatVersion))
            .OrderBy(static option => option.Key, StringComparer.Ordinal)
            .Select(static option => string.Create(CultureInfo.InvariantCulture, $"--Pbft:{option.Key}={option.Value}"))
            .Prepend($"--Pbft:RoleAuthority=\"{RoleAuthority}\"")
            .Prepend($"--Pbft:Service={Service}");

    /// <summary>Replaces those of a silo's options that are recorded here.</summary>
    public ProtocolOptions ApplyTo(ProtocolOptions own) =>
        AgreedParameters.Merge(
            own,
            AgreedParameters.OptionsOf(
                own.Cluster,
                [.. AgreedParameters.Names.Zip(AgreedParameters.ValuesOf(own), Options.GetValueOrDefault)]
            )
        );
}

/// <summary>What the backup of a local cluster records for a restore. The state's signatures do not cover it.</summary>
/// <param name="SiloKeys">The id of the key with which the silo has signed calls, and then those of its predecessors.</param>
/// <param name="Checksum">Detects damage. With a wrong key, a repeated call would run twice.</param>
internal sealed record LocalSilo(LocalSetup Setup, string[] SiloKeys, string Checksum)
{
    public static LocalSilo Of(LocalSetup setup, string[] siloKeys)
    {
        var text = string.Join('\n', setup.ListSettings().Concat(siloKeys));
        return new(setup, siloKeys, Digest.Of(Encoding.UTF8.GetBytes(text)).ToHex());
    }

    public bool IsIntact() =>
        SiloKeys is [_, ..]
        && SiloKeys.All(static key => ClientId.TryParse(key, out _))
        && Of(Setup, SiloKeys).Checksum == Checksum;
}
