using OrleansPbft.Security;

namespace OrleansPbft.GrainStore;

/// <summary>The current members of the cluster, to which grains can send outbox requests.</summary>
/// <param name="Keys">
/// The public keys that verify the members' votes and outbox answers. Empty in unit tests of grains, which do not check
/// the signatures of answers.
/// </param>
internal sealed record MemberKeys(ImmutableArray<string> Names, ImmutableArray<PublicKey> Keys)
{
    private static readonly SignatureVerifier Verifier = new(new(capacity: 1024), maxKeys: 2 * ClusterSize.MaxReplicas);

    public static MemberKeys None { get; } = new([], []);

    /// <inheritdoc cref="ClusterConfiguration.MemberClients"/>
    public ImmutableArray<ClientId> Clients { get; init; } = [];

    /// <summary>How many members are a quorum. A unit test may have too few members for a cluster.</summary>
    public int Quorum => Keys.IsEmpty ? Names.Length : new ClusterSize(Names.Length).Quorum;

    public bool HasSigned(string member, SigningInput statement, byte[] signature) =>
        Names.IndexOf(member) is >= 0 and var i && (Keys.IsEmpty || statement.IsSignedBy(Keys[i], signature, Verifier));

    public static string LocalName(int replica) => FormattableString.Invariant($"replica-{replica}");
}
