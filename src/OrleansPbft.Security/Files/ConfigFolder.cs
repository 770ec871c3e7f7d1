namespace OrleansPbft.Security;

/// <summary>The names of the files in the folder of a federation's member or client.</summary>
internal static class ConfigFolder
{
    /// <summary>The cluster file, which is not secret.</summary>
    public const string Cluster = "cluster.json";

    /// <summary>A member's name, address and first public keys. Public.</summary>
    public const string Member = "member.json";

    /// <summary>
    /// Like <see cref="Member"/>, without the administrator's key. Only a member whose silo's keys are made on its
    /// server has this file, there and in its administrator's folder.
    /// </summary>
    public const string Silo = "silo.json";

    /// <summary>
    /// The key with which a member approves changes of the configuration: the private key, which may be encrypted, or
    /// only the public key of an outside signer. The silo does not need it.
    /// </summary>
    public const string AdminKey = "admin.pem";

    /// <summary>The private key with which a member's silo authenticates itself in TLS.</summary>
    public const string IdentityKey = "identity.pem";

    /// <summary>
    /// The voting key, which is kept in the directory of the journal. So a replica that loses its journal also loses
    /// the key, and cannot contradict its forgotten votes.
    /// </summary>
    public const string VotingKey = "voting.pem";

    /// <summary>
    /// A client's private key. In a member's folder, the silo uses this key to sign the requests that it makes for
    /// callers of its HTTP API.
    /// </summary>
    public const string ClientKey = "client.pem";

    /// <summary>The optional file with the operators' tokens for the HTTP API. It is used if no setting gives a token.</summary>
    public const string Token = "token";

    /// <summary>Like <see cref="Token"/>, for the token that reaches only grains.</summary>
    public const string ApplicationToken = "application-token";

    /// <summary>Like <see cref="Token"/>, for the tokens that reach only the client port.</summary>
    public const string ClientToken = "client-token";

    /// <summary>Describes the build that a member has checked and installed for the next upgrade.</summary>
    public const string NextProgram = "program.next.json";

    /// <summary>
    /// The first state of a cluster that was founded from a backup file or from journals. The file lies beside the
    /// journal until the state is imported.
    /// </summary>
    public const string RecoveredState = "recovered.pbft";

    /// <summary>The digest of the founding document that this founder has last computed, by an import or a recovery.</summary>
    public const string ComputedDigest = "founding.digest";

    /// <summary>The digest of the founding document that this founder has last signed.</summary>
    public const string SignedDigest = "member.signed";

    /// <summary>Settings of one silo. They override those of the program.</summary>
    public const string Settings = "appsettings.json";

    /// <summary>The directory of the journals, unless the settings name another one.</summary>
    public const string Journals = "journal";

    /// <summary>The folder in a local cluster's journal directory that has the keys of its replicas and its silo.</summary>
    public const string LocalKeys = "keys";

    public static string ReplicaKeyIn(string keys, int replica) => Path.Combine(keys, $"replica-{replica}.pem");

    /// <summary>
    /// Returns the path of the file that holds the successor of the key in <paramref name="keyFile"/> during a key
    /// rotation.
    /// </summary>
    public static string NextOf(string keyFile) => Path.ChangeExtension(keyFile, ".next.pem");

    /// <summary>True if the keys of this folder's silo are made on its server, and never by its administrator.</summary>
    public static bool KeepsKeysOnServer(string folder) => File.Exists(Path.Combine(folder, Silo));

    /// <summary>Gets the directory of one replica's journal when all replicas run in one process.</summary>
    public static string JournalOf(string journals, int replica) => Path.Combine(journals, $"replica-{replica}");
}
