using System.Reflection;

namespace OrleansPbft.Services;

/// <summary>
/// The options that must be equal at all replicas of a cluster. These options are hashed into the id of the
/// configuration, which every message carries, so replicas with different values reject each other's messages.
/// </summary>
/// <remarks>Time-outs are not included, because they may differ without harm to safety.</remarks>
internal static class AgreedParameters
{
    /// <summary>The names of the options that decide what replicas execute and accept, as in <see cref="ProtocolOptions"/>.</summary>
    public static ImmutableArray<string> Names { get; } =
    [
        nameof(ProtocolOptions.CheckpointInterval),
        nameof(ProtocolOptions.LogWindow),
        nameof(ProtocolOptions.MaxBatchSize),
        nameof(ProtocolOptions.MaxBatchBytes),
        nameof(ProtocolOptions.MaxSessions),
        nameof(ProtocolOptions.SessionWindow),
        nameof(ProtocolOptions.MaxSessionReplyBytes),
        nameof(ProtocolOptions.MaxOperationsPerRequest),
        nameof(ProtocolOptions.MaxRequestBytes),
        nameof(ProtocolOptions.MaxResultBytes),
        nameof(ProtocolOptions.MaxStateMiB),
        nameof(ProtocolOptions.LedgerMiB),
        nameof(ProtocolOptions.FormatVersion),
        nameof(ProtocolOptions.CallIdRetentionSeconds),
        nameof(ProtocolOptions.MaxMemberMiB),
    ];

    private static readonly Func<ProtocolOptions, int>[] Getters =
    [
        .. Names.Select(static name => PropertyOf(name).GetMethod!.CreateDelegate<Func<ProtocolOptions, int>>()),
    ];

    private static readonly Action<ProtocolOptions, int>[] Setters =
    [
        .. Names.Select(static name => PropertyOf(name).SetMethod!.CreateDelegate<Action<ProtocolOptions, int>>()),
    ];

    private static ReadOnlySpan<byte> Domain => "OrleansPbft/1 parameters\0"u8;

    /// <summary>The values of the options in <see cref="Names"/>, in the same order.</summary>
    public static ImmutableArray<int> ValuesOf(ProtocolOptions options) => [.. Getters.Select(get => get(options))];

    /// <summary>Makes options with these values, in the order of <see cref="Names"/>. All other options have their defaults.</summary>
    /// <exception cref="ArgumentException">The number of values is wrong.</exception>
    public static ProtocolOptions OptionsOf(ClusterSize cluster, ReadOnlySpan<int> values)
    {
        if (values.Length != Names.Length)
            throw new ArgumentException($"There are {Names.Length} parameters, not {values.Length}.", nameof(values));
        return With(new() { Cluster = cluster }, cluster, values);
    }

    /// <summary>Takes the agreed options from <paramref name="agreed"/>, and all others from <paramref name="own"/>.</summary>
    public static ProtocolOptions Merge(ProtocolOptions own, ProtocolOptions agreed) =>
        With(own, agreed.Cluster, ValuesOf(agreed).AsSpan());

    /// <summary>
    /// Computes the parameters digest for the <see cref="Membership"/> of a local cluster, which has no
    /// <see cref="ClusterConfiguration"/> to supply a digest.
    /// </summary>
    /// <param name="options">The cluster's options. Those in <see cref="Names"/> count.</param>
    /// <param name="roleAuthority">The clients that may assign names and roles to other clients.</param>
    public static Digest DigestOf(string service, ProtocolOptions options, RoleAuthorityList? roleAuthority = null)
    {
        var name = Encoding.UTF8.GetBytes(
            roleAuthority is null or { IsEmpty: true } ? service : $"{service}\nrole-authority {roleAuthority}"
        );
        // MaxStateMiB and the options after it in Names are left out of the digest. A local cluster may change them at
        // a restart, and a later release may append more options, without changing the cluster's id.
        var values = ValuesOf(options)[..Names.IndexOf(nameof(ProtocolOptions.MaxStateMiB))];
        var bytes = new byte[Domain.Length + sizeof(uint) + name.Length + (values.Length * sizeof(long))];
        var writer = new WireWriter(bytes);
        writer.WriteBytes(Domain);
        writer.WriteLength(name.Length);
        writer.WriteBytes(name);
        foreach (var value in values)
            writer.WriteInt64(value);
        return Digest.Of(bytes);
    }

    private static ProtocolOptions With(ProtocolOptions options, ClusterSize cluster, ReadOnlySpan<int> values)
    {
        var copy = options with { Cluster = cluster };
        for (var i = 0; i < Setters.Length; i++)
            Setters[i](copy, values[i]);
        return copy;
    }

    private static PropertyInfo PropertyOf(string name) => typeof(ProtocolOptions).GetProperty(name)!;
}
