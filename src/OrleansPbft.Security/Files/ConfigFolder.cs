namespace OrleansPbft.Security;

/// <summary>The names of the files in the folder that each member or client of a federation has.</summary>
internal static class ConfigFolder
{
    /// <summary>The founding document, and the certificates of the later epochs. Public.</summary>
    public const string Cluster = "cluster.json";

    /// <summary>A member's name, address and first public keys. Public.</summary>
    public const string Member = "member.json";

    /// <summary>The private key with which a member approves proposals. The silo does not need it.</summary>
    public const string AdminKey = "admin.pem";

    /// <summary>The private key with which a member's silo proves itself.</summary>
    public const string IdentityKey = "identity.pem";

    /// <summary>A replica's voting key. It is in the journal's directory, and is lost with it.</summary>
    public const string VotingKey = "voting.pem";

    /// <summary>A client's private key. In a member's folder it is the key of the HTTP API.</summary>
    public const string ClientKey = "client.pem";

    /// <summary>The token of the silo's HTTP API, unless a setting has one. Optional.</summary>
    public const string Token = "token";

    /// <summary>Describes the build that a member has checked and installed for the next upgrade.</summary>
    public const string NextProgram = "program.next.json";

    /// <summary>The first state of a recovered cluster. It is beside the journal, until the journal has it.</summary>
    public const string RecoveredState = "recovered.pbft";

    /// <summary>Settings of one silo. They override those of the program.</summary>
    public const string Settings = "appsettings.json";

    /// <summary>The directory of the journals, unless the settings name another one.</summary>
    public const string Journals = "journal";

    /// <summary>Gets the name of the file whose key is to replace that in <paramref name="keyFile"/>.</summary>
    public static string NextOf(string keyFile) => Path.ChangeExtension(keyFile, ".next.pem");

    /// <summary>Gets the directory of one replica's journal in a local cluster.</summary>
    public static string JournalOf(string journals, int replica) => Path.Combine(journals, $"replica-{replica}");
}
